services:
  db:
    image: host
    restart: always
    volumes:
      - ${BUILD:?the folder of the build}:/srv:ro
      - ./admin.py:/app/admin.py:ro
      - ./nats.conf:/app/nats.conf:ro
    command: [/srv/nats-server, --config, /app/nats.conf]
