# Each kept connection fails one request after a restart. The repair is CONN_HEALTH_CHECKS.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: python3 -m gunicorn -b 0.0.0.0:8000 --workers 2 --preload web:app
    depends_on: {db: {condition: service_healthy}}
    ports: ["${PORT}:8000"]
  db:
    extends: {file: services.yaml, service: postgres}
    volumes: ["data:/data"]
volumes: {data: {}}
