# An ordinary project. Nothing in it knows of Shoal.
name: guestbook

services:
  proxy:
    image: nginx:1.27
    restart: unless-stopped
    ports: ["8080:80"]
    configs:
      - {source: proxy, target: /etc/nginx/conf.d/default.conf}
    depends_on:
      web: {condition: service_healthy}

  web:
    build: ./web
    restart: unless-stopped
    secrets: [password]
    healthcheck:
      test: [CMD, python, -c, "import socket; socket.create_connection(('localhost', 8000))"]
      start_period: 60s
      start_interval: 1s
    depends_on:
      db: {condition: service_healthy}
      cache: {condition: service_healthy}

  db:
    image: postgres:15
    restart: unless-stopped
    environment: {POSTGRES_PASSWORD_FILE: /run/secrets/password}
    secrets: [password]
    volumes: ["entries:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, -h, localhost, -U, postgres]
      start_period: 60s
      start_interval: 1s

  cache:
    image: redis:7
    restart: unless-stopped
    deploy:
      resources:
        limits: {memory: 128M}
    healthcheck:
      test: [CMD, redis-cli, ping]
      start_period: 60s
      start_interval: 1s

  console:
    image: redis:7
    profiles: [tools]
    entrypoint: [redis-cli, -h, cache]

volumes:
  entries:

configs:
  proxy: {file: ./proxy.conf}

secrets:
  password: {file: ./password.txt}
