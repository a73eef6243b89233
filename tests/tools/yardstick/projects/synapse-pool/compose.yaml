# Dead connections stay in the pool. The repair is `cp_reconnect`, which later became the default.
services:
  synapse:
    extends: {file: services.yaml, service: app}
    command: python3 -m synapse.app.homeserver -c homeserver.yaml -c ${VARIANT}.yaml
    volumes: ["files:/data"]
    depends_on: {db: {condition: service_healthy}}
    ports: ["${PORT}:8008"]
    healthcheck: {test: [CMD, curl, -fsS, "localhost:8008/health"], interval: 30s, start_period: 5m, start_interval: 1s}
  db:
    extends: {file: services.yaml, service: postgres}
    volumes: ["data:/data"]
volumes: {data: {}, files: {}}
