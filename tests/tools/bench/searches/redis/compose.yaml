services:
  db:
    image: redis
    restart: always
    command: [redis-server, --appendonly, "yes", --appendfsync, always]
    volumes: ["rd:/data"]
volumes: {rd: {}}
