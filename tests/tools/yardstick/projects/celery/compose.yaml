# The worker stops consuming after it reconnects, and loses the job during which it is killed.
# The repairs are a newer kombu, and late acknowledgments.
services:
  web:
    extends: {file: services.yaml, service: app}
    command: python3 -m gunicorn -b 0.0.0.0:8000 --threads 4 web:app
    depends_on: {redis: {condition: service_healthy}}
    ports: ["${PORT}:8000"]
  worker:
    extends: {file: services.yaml, service: app}
    command: python3 -m celery -A tasks worker -c 1 -l INFO
    depends_on: {redis: {condition: service_healthy}}
  redis:
    extends: {file: services.yaml, service: redis}
    volumes: ["data:/data"]
volumes: {data: {}}
