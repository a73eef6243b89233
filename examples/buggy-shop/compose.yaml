x-python: &python
  image: python
  volumes: ["./src:/srv:ro"]
  restart: unless-stopped
  depends_on: {redis: {condition: service_healthy}}
  environment:
    PYTHONUNBUFFERED: "1"
    TIMEOUT: ${TIMEOUT:-bug}
    RETRY: ${RETRY:-bug}
    RECONNECT: ${RECONNECT:-bug}
services:
  proxy:
    image: nginx:built-in
    ports: ["${SHOP_PORT:-18480}:80"]
    volumes: ["./nginx/${RESOLVE:-bug}:/etc/nginx/conf.d:ro"]
    restart: unless-stopped
    depends_on: {web: {condition: service_healthy}}
  web:
    <<: *python
    command: [python, /srv/web.py]
    deploy: {replicas: 2}
    healthcheck:
      test: [CMD, python, -S, -c, "import socket; socket.create_connection(('localhost', 8000))"]
      interval: 2s
  worker:
    <<: *python
    command: [python, /srv/worker.py]
  redis:
    image: redis:built-in
    command: [redis-server, --appendonly, "yes", --appendfsync, always]
    volumes: ["data:/data"]
    restart: unless-stopped
    healthcheck: {test: [CMD, redis-cli, ping], interval: 1s}
  tests:
    image: python
    profiles: [tests]
    volumes: ["./tests:/srv:ro"]
    environment: {BASE_URL: "http://proxy"}
    command: [python, -c, "import time; time.sleep(9999)"]
volumes: {data: {}}
