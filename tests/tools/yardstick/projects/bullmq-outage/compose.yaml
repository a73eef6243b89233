# The worker never resumes after an outage of Redis. The repair is a newer BullMQ.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: node web.js
    depends_on: {redis: {condition: service_healthy}}
    ports: ["${PORT}:8000"]
  worker:
    extends: {file: services.yaml, service: app}
    command: node worker.js
    depends_on: {redis: {condition: service_healthy}}
  redis:
    extends: {file: services.yaml, service: redis}
    volumes: ["data:/data"]
volumes: {data: {}}
