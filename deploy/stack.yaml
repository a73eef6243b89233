# A cluster of emulated Docker hosts, spread over the machines of a real Docker Swarm. docs/reference/cluster/run-in-docker.md explains it.
#
#   docker node update --label-add etcd=1 MACHINE      three machines, with 1, 2 and 3
#   docker stack deploy --compose-file deploy/stack.yaml shoal
#
#      machine anna                 machine ben                  machine carl
#        node-1  node-4  etcd-1       node-2  node-5  etcd-2       node-3  node-6  etcd-3  mqtt
#          '-------'-------'------------'-------'-------'------------'-------'-------'------'     (network underlay)
#
# Containers of a stack may not create user namespaces. So the containers of these hosts run stub programs only.
# For real programs, use compose.yaml in the root of the clone, or docs/reference/cluster/machines.md.
x-etcd: &etcd
  image: ${ETCD_IMAGE:-gcr.io/etcd-development/etcd:v3.6.16}
  networks:
    underlay: {aliases: [etcd]} # one name for all running members
  stop_grace_period: 2s
  read_only: true
  cap_drop: [ALL]
  environment: &etcd-settings
    ETCD_DATA_DIR: /var/lib/etcd
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
    ETCD_INITIAL_CLUSTER_TOKEN: shoal
    ETCD_AUTO_COMPACTION_MODE: revision # without compaction, the history fills the quota and writes fail
    ETCD_AUTO_COMPACTION_RETENTION: "10000"
    ETCD_LOG_LEVEL: warn
    ETCD_ENABLE_GRPC_GATEWAY: "false" # so that web pages in a browser cannot read or write data
    ETCD_CORS: http://etcd:2379
    ETCD_HOST_WHITELIST: etcd

services:
  node:
    image: ${NODE_IMAGE:-shoal}
    networks: [underlay]
    # Each host gets a free port of its machine: `docker service ps shoal_node` shows it. Everybody who reaches this
    # port controls this emulated host, but nothing else.
    ports: [{target: 2375, mode: host}]
    read_only: true
    cap_drop: [ALL]
    volumes:
      - nodes:/var/lib/shoal
      - {type: tmpfs, target: /run/shoal}
    environment:
      SHOAL_NODE_NAME: "node-{{.Task.Slot}}" # a host keeps its name when it moves to another machine
      SHOAL_NODE_CLUSTER: shoal
      SHOAL_NODE_DIRECTORY: /var/lib/shoal/{name}
      SHOAL_NODE_UNDERLAY_ADDRESS: auto
      SHOAL_NODE_LAN_ADDRESS: auto
      SHOAL_NODE_STORE: '["etcd:2379"]'
      SHOAL_NODE_BROKER: mqtt:1883
      SHOAL_NODE_SOCKET: /run/shoal/docker.sock
      SHOAL_NODE_ENGINE_ADDRESS: 0.0.0.0:2375
      SHOAL_NODE_LOG_FILE: /dev/stdout
    healthcheck: # the Engine API answers
      test: [CMD, python3, -c, "import urllib.request as r; r.urlopen('http://127.0.0.1:2375/_ping', timeout=4)"]
      interval: 10s
      timeout: 5s
      start_period: 120s
      start_interval: 3s
    deploy:
      replicas: ${NODES:-6}
      endpoint_mode: dnsrr
      restart_policy: {delay: 1s} # until etcd has an address

  etcd-1:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: etcd-1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-1:2380
    volumes: ["etcd-1:/var/lib/etcd"]
    deploy: # a member stays where its data is
      endpoint_mode: dnsrr
      placement: {constraints: ["node.labels.etcd == 1"]}

  etcd-2:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: etcd-2
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-2:2380
    volumes: ["etcd-2:/var/lib/etcd"]
    deploy:
      endpoint_mode: dnsrr
      placement: {constraints: ["node.labels.etcd == 2"]}

  etcd-3:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: etcd-3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-3:2380
    volumes: ["etcd-3:/var/lib/etcd"]
    deploy:
      endpoint_mode: dnsrr
      placement: {constraints: ["node.labels.etcd == 3"]}

  mqtt:
    image: ${MQTT_IMAGE:-eclipse-mosquitto:2}
    command: mosquitto -c /mosquitto-no-auth.conf
    user: "1883"
    networks: [underlay]
    read_only: true
    cap_drop: [ALL]
    deploy: {endpoint_mode: dnsrr}

networks:
  underlay: {driver: overlay}

volumes:
  nodes: {}
  etcd-1: {}
  etcd-2: {}
  etcd-3: {}
