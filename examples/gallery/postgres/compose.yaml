services:
  db:
    image: postgres:15
    command:
      - postgres
      - --synchronous_commit=${SYNCHRONOUS_COMMIT:-off}
      - --default_transaction_isolation=${ISOLATION:-repeatable read}
    environment: {POSTGRES_PASSWORD: example, PGUSER: postgres}
    restart: always
    # By TCP, because the image first runs a temporary server on the Unix socket.
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 1s, retries: 120}
