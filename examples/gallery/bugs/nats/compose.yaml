services:
  db:
    image: host
    restart: always
    volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./client.py:/app/client.py:ro"]
    command: [/srv/nats-server, --jetstream, --store_dir, /data]
