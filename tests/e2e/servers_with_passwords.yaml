# Servers that take their credentials as the official images do. Each variable is the folder of a build.
services:
  app: {image: host, init: true, command: [sleep, infinity]}
  redis:
    image: host
    volumes: ["${REDIS}:/srv:ro"]
    environment: {LD_LIBRARY_PATH: /srv, WORD: marmalade8}
    command: [sh, -c, 'echo "$$WORD"; exec /srv/redis-server --dir /tmp --requirepass "$$WORD"']
  nats:
    image: host
    volumes: ["${NATS}:/srv:ro"]
    command: /srv/nats-server --jetstream --user shop --pass=marmalade9
  postgres:
    image: host
    user: "65534"
    volumes: ["${POSTGRES}:${POSTGRES}:ro"]
    secrets: [password]
    environment:
      PATH: ${POSTGRES}/bin:/usr/bin:/bin
      PGDATA: /tmp/db
      POSTGRES_USER: shop
      POSTGRES_DB: postgres
      POSTGRES_PASSWORD_FILE: /run/secrets/password
    command:
      - sh
      - -ec
      - |
        initdb --no-sync -U shop --pwfile /run/secrets/password
        echo "host all all all scram-sha-256" >>/tmp/db/pg_hba.conf
        exec postgres -k '' -h '*'
  mysql:
    image: host
    volumes: ["${MYSQL}:/srv:ro"]
    environment: {LD_LIBRARY_PATH: /srv, MYSQL_USER: shop, MYSQL_PASSWORD: marmalade6, MYSQL_DATABASE: shop}
    command:
      - sh
      - -ec
      - |
        set -- /srv/mysqld --no-defaults --user=root --datadir=/tmp/db
        echo "create database shop; create user shop identified by '$$MYSQL_PASSWORD'; grant all on shop.* to shop;" >/tmp/first.sql
        "$$@" --initialize-insecure
        exec "$$@" --init-file=/tmp/first.sql
secrets:
  password: {file: ./password}
