# Dead connections stay in the pool of Twisted, which Synapse uses. The repair is `cp_reconnect`, as in Synapse.
# Synapse 1.163 itself recovers even without that option.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: python3 web.py
    depends_on: {db: {condition: service_healthy}}
    ports: ["${PORT}:8000"]
  db:
    extends: {file: services.yaml, service: postgres}
    volumes: ["data:/data"]
volumes: {data: {}}
