services:
  db:
    image: host
    restart: always
    volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./client.py:/app/client.py:ro"]
    command: [/srv/etcd, --data-dir, /data/etcd, --snapshot-count, "100"]
