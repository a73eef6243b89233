services:
  redis:
    image: redis:7
    # After a power failure the append-only file can end in zeros. Redis does not start until they are cut off.
    command:
      - sh
      - -c
      - |
        [ ! -e appendonlydir ] || echo y | redis-check-aof --fix appendonlydir/appendonly.aof.manifest
        exec redis-server --protected-mode no --appendonly yes --appendfsync ${APPENDFSYNC:-no}
    restart: always
    healthcheck: {test: [CMD, redis-cli, ping], interval: 1s, retries: 60}
