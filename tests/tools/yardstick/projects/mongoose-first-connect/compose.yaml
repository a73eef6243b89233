# A failed first connection is never retried. The repair exits, and is restarted.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: node web.js
    depends_on: [mongo]
    ports: ["${PORT}:8000"]
  mongo:
    extends: {file: services.yaml, service: server}
    command: /build/bin/mongod --dbpath /data --bind_ip_all --quiet
    volumes: ["data:/data"]
volumes: {data: {}}
