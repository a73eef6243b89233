x-replica: &replica
  image: redis:7
  command: [redis-server, --repl-diskless-sync-delay, "0", --replicaof, redis1, "6379"]
  depends_on: {redis1: {condition: service_healthy}}
  healthcheck:
    test: redis-cli role | grep -qE '^(master|connected)'
    interval: 1s
    retries: 120
services:
  redis1:
    image: redis:7
    command: [redis-server, --repl-diskless-sync-delay, "0"]
    healthcheck: {test: [CMD, redis-cli, ping], interval: 1s, retries: 120}
  redis2: *replica
  redis3: *replica
  sentinel:
    image: redis:7
    deploy: {replicas: 3}
    depends_on: {redis2: {condition: service_healthy}, redis3: {condition: service_healthy}}
    # Sentinel rewrites its configuration, so each has a file of its own.
    command:
      - sh
      - -ec
      - |
        info=$$(redis-cli -h redis1 client info)
        address=$${info##* laddr=}
        cat >sentinel.conf <<END
        sentinel monitor main $${address%%:*} 6379 2
        sentinel down-after-milliseconds main 3000
        sentinel failover-timeout main 5000
        END
        exec redis-server sentinel.conf --sentinel
    healthcheck:
      test: redis-cli -p 26379 info sentinel | grep -q slaves=2,sentinels=3
      interval: 1s
      retries: 120
