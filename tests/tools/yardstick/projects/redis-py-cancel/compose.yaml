# A request gets the reply to a cancelled one. The repair is a newer redis-py.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: python3 web.py
    depends_on: {redis: {condition: service_healthy}}
    ports: ["${PORT}:8000"]
  redis:
    extends: {file: services.yaml, service: redis}
    volumes: ["data:/data"]
volumes: {data: {}}
