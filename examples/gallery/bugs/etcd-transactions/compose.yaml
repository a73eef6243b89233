services:
  db:
    image: host
    restart: always
    volumes: ["${BUILD:?the folder of the build}:/srv:ro"]
    command: /srv/etcd --data-dir /data/etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://db:2379
  app:
    image: host
    init: true
    command: [sleep, infinity]
