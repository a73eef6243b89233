# An error on an idle connection ends the process. The repair handles the errors of the pool.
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
