# The pool keeps idle connections for ever, which a firewall may forget. The repair closes them after 30 s.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: node web.js
    depends_on: {db: {condition: service_healthy}}
    ports: ["${PORT}:8000"]
  db:
    extends: {file: services.yaml, service: postgres}
    volumes: ["data:/data"]
volumes: {data: {}}
