# A correct shop of ten services. Its 17 links:
#   gateway    -> storefront, checkout, accounts
#   storefront -> catalog, stock, accounts, cache
#   checkout   -> catalog, stock, payments, store
#   catalog    -> cache
#   accounts, stock, payments -> store
#   worker     -> store, payments
x-python: &python
  image: python
  volumes: ["./src:/srv:ro"]
  restart: unless-stopped
  environment: {PYTHONUNBUFFERED: "1"}
  depends_on: {store: {condition: service_healthy}, cache: {condition: service_healthy}}
x-http: &http
  <<: *python
  healthcheck:
    test: [CMD, python, -S, -c, "import socket; socket.create_connection(('localhost', 8000))"]
    interval: 5s
x-redis: &redis
  image: redis
  restart: unless-stopped
  healthcheck: {test: [CMD, redis-cli, ping], interval: 5s}
services:
  gateway: {<<: *http, command: [python, /srv/services.py, gateway], ports: ["${SHOP_PORT:?}:8000"]}
  storefront: {<<: *http, command: [python, /srv/services.py, storefront]}
  checkout: {<<: *http, command: [python, /srv/services.py, checkout]}
  accounts: {<<: *http, command: [python, /srv/services.py, accounts]}
  catalog: {<<: *http, command: [python, /srv/services.py, catalog]}
  stock: {<<: *http, command: [python, /srv/services.py, stock]}
  payments: {<<: *http, command: [python, /srv/services.py, payments]}
  worker: {<<: *python, command: [python, /srv/worker.py]}
  cache: {<<: *redis, command: [redis-server, --save, ""]}
  store:
    <<: *redis
    command: [redis-server, --appendonly, "yes", --appendfsync, always]
    volumes: ["data:/data"]
volumes: {data: {}}
