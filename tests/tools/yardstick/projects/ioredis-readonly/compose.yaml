# After a failover, writes go to the old primary for ever. The repair reconnects on READONLY.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: node web.js
    depends_on: {redis: {condition: service_healthy}}
    ports: ["${PORT}:8000"]
  standby:
    extends: {file: services.yaml, service: redis}
    command: [redis-server, --replicaof, redis, "6379"]
    depends_on: {redis: {condition: service_healthy}}
  redis:
    extends: {file: services.yaml, service: redis}
    volumes: ["data:/data"]
volumes: {data: {}}
