# The client gives up after ten attempts to reconnect. The repair lifts that limit.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: node web.js
    depends_on: [nats]
    ports: ["${PORT}:8000"]
  nats:
    extends: {file: services.yaml, service: server}
    command: /build/usr/sbin/nats-server
