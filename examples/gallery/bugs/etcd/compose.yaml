services:
  db:
    image: host
    restart: always
    volumes: ["${BUILD:?the folder of the build}:/srv:ro"]
    command: [/srv/etcd, --data-dir, /data/etcd, --snapshot-count, "100"]
