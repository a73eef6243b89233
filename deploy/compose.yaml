# A variant without certificates, whose hosts run only stub programs (docs/reference/cluster/run-in-docker.md). For real programs,
# scenarios and labs, use compose.yaml in the root of the clone.
#
#   NODES=5 docker compose up --wait
#
#      your machine ---- 127.0.0.1:PORT ---- 2375 of each node: its Engine API        (network access)
#
#      node-1   node-2   node-3 ...   etcd-1   etcd-2   etcd-3   mqtt                 (network underlay)
#         '--------'--------'------------'--------'--------'-------'
#
# Each node is in both networks. If you disconnect it from the network underlay, you can still send it docker commands.
name: shoal

x-etcd: &etcd
  image: ${ETCD_IMAGE:-gcr.io/etcd-development/etcd:v3.6.16}
  networks:
    underlay: {aliases: [etcd]} # one name for all running members
  restart: unless-stopped
  attach: false # `docker compose up` shows only the logs of nodes; to see these: docker compose logs etcd-1
  stop_grace_period: 2s # without this, the leader waits longer for a new leader, even if all other members have stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment: &etcd-settings
    ETCD_DATA_DIR: /var/lib/etcd
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
    ETCD_INITIAL_CLUSTER_TOKEN: shoal
    ETCD_AUTO_COMPACTION_MODE: revision # without compaction, the history fills the quota and writes fail
    ETCD_AUTO_COMPACTION_RETENTION: "10000"
    ETCD_LOG_LEVEL: warn
    ETCD_ENABLE_GRPC_GATEWAY: "false" # so that web pages in a browser on this machine cannot read or write data
    ETCD_CORS: http://etcd:2379
    ETCD_HOST_WHITELIST: etcd
  healthcheck: # writes something, which needs a majority of the members
    test: [CMD, etcdctl, endpoint, health]
    interval: 10s
    timeout: 5s
    start_period: 300s
    start_interval: 1s

services:
  node:
    image: ${NODE_IMAGE:-shoal}
    build:
      context: ..
      dockerfile: deploy/Dockerfile
      target: stubs
      args:
        BASE: ${PYTHON_IMAGE:-python:3.15-slim-trixie}
        NODE_JS: ${NODE_JS_IMAGE:-node:26-trixie-slim}
    scale: ${NODES:-3}
    networks: [access, underlay]
    ports: ["127.0.0.1::2375"] # everybody who reaches this port controls this emulated host, but nothing else
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    tmpfs: ["/run/shoal:mode=0700,uid=1000"]
    volumes: ["nodes:/var/lib/shoal"]
    environment:
      SHOAL_NODE_NAME: auto # node-1, node-2, ...: the name of the container without the project
      SHOAL_NODE_CLUSTER: ${COMPOSE_PROJECT_NAME}
      SHOAL_NODE_DIRECTORY: /var/lib/shoal/{name}
      SHOAL_NODE_UNDERLAY_ADDRESS: auto
      SHOAL_NODE_LAN_ADDRESS: auto
      SHOAL_NODE_STORE: '["etcd:2379"]'
      SHOAL_NODE_BROKER: mqtt:1883
      SHOAL_NODE_SOCKET: /run/shoal/docker.sock
      SHOAL_NODE_ENGINE_ADDRESS: 0.0.0.0:2375
      SHOAL_NODE_LOG_FILE: /dev/stdout
    depends_on:
      etcd-1: {condition: service_healthy}
      etcd-2: {condition: service_healthy}
      etcd-3: {condition: service_healthy}
    healthcheck: # the Engine API answers
      test: [CMD, python3, -c, "import urllib.request as r; r.urlopen('http://127.0.0.1:2375/_ping', timeout=4)"]
      interval: 10s
      timeout: 5s
      start_period: 300s
      start_interval: 1s

  web: # the live page; `docker compose logs web` has its address
    image: ${NODE_IMAGE:-shoal}
    pull_policy: never # the service node has built it
    entrypoint: [sh, -ec]
    command:
      - python3 -m shoal connect etcd:2379; exec python3 -m shoal web --in-container --port ${WEB_PORT:-8800}
    networks: [access, underlay]
    ports: ["127.0.0.1:${WEB_PORT:-8800}:${WEB_PORT:-8800}"]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    tmpfs: ["/run/shoal:mode=0700,uid=1000"]
    environment: {SHOAL_HOME: /run/shoal}
    depends_on:
      node: {condition: service_healthy}
    healthcheck: # it listens
      test: [CMD, python3, -c, "import socket; socket.create_connection(('127.0.0.1', ${WEB_PORT:-8800}))"]
      interval: 10s
      timeout: 5s
      start_period: 300s
      start_interval: 1s

  etcd-1:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: etcd-1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-1:2380
    volumes: ["etcd-1:/var/lib/etcd"]

  etcd-2:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: etcd-2
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-2:2380
    volumes: ["etcd-2:/var/lib/etcd"]

  etcd-3:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: etcd-3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-3:2380
    volumes: ["etcd-3:/var/lib/etcd"]

  mqtt:
    image: ${MQTT_IMAGE:-eclipse-mosquitto:2}
    command: mosquitto -c /mosquitto-no-auth.conf
    user: "1883"
    attach: false
    networks: [underlay]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    healthcheck: # accepts a subscription
      test: [CMD, mosquitto_sub, -E, -t, health]
      interval: 10s
      timeout: 5s
      start_period: 300s
      start_interval: 1s

networks:
  access: {}
  underlay: {internal: true}

volumes:
  nodes: {}
  etcd-1: {}
  etcd-2: {}
  etcd-3: {}
