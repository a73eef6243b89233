services:
  web:
    image: story/web:1
    restart: unless-stopped
    environment: {DATABASE_URL: "postgresql://postgres:first-week@db"}
    ports: ["8000:8000"]
    depends_on:
      db: {condition: service_healthy}
      cache: {condition: service_started}
  db:
    image: postgres:15
    restart: unless-stopped
    environment: {POSTGRES_PASSWORD: first-week}
    volumes:
      - ./data:/var/lib/postgresql/data
      - ./init:/docker-entrypoint-initdb.d:ro
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 2s, retries: 300}
  cache:
    image: redis:7
    restart: unless-stopped
    command: redis-server --appendonly yes --appendfsync always
    volumes: ["cache:/data"]
volumes:
  cache:
