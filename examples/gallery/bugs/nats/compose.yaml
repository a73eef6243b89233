services:
  db:
    image: host
    restart: always
    volumes:
      - ${BUILD:?the folder of the build}:/srv:ro
      - ./client.py:/app/client.py:ro
      - ./nats.conf:/app/nats.conf:ro
    command: [/srv/nats-server, --config, /app/nats.conf]
