# Runs Shoal with a container for each emulated host (docs/reference/cluster/run-in-docker.md):
#
#   docker compose up --wait
#   docker compose exec shoal bash
#
#      your machine                  shoal, the console
#        this folder  ------------->   /files, as on every host
#        127.0.0.1:8080 ...  ------>   what `docker run -p` publishes
#        127.0.0.1:8801 ...  ------>   live pages                        ask for their token
#        127.0.0.1:23761 ... ------>   the Engine API of node-1 ...      asks for a client certificate
#                                        |
#      node-1   node-2   node-3 ...      |      etcd-1   etcd-2   etcd-3
#         '--------'--------'------------'--------'--------'--------'    (network underlay; all calls use mutual TLS)
#
# All services start at once. The console makes the certificates, and the others wait for theirs.
name: shoal-cluster

x-service: &service
  image: shoal-cluster:${USER_ID:-1000}-${GROUP_ID:-1000}
  pull_policy: never # no registry has it: the service shoal builds it
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# No process runs as root, and Shoal has no capability. It makes its containers in user namespaces.
x-runs-containers: &runs-containers
  <<: *service
  cap_add: [SETUID, SETGID] # only newuidmap and newgidmap get them: containers can have users besides root
  security_opt:
    - seccomp=deploy/whole/seccomp.json # Docker's profile refuses to make namespaces and mounts
    - apparmor=unconfined # Docker's profile refuses mounts
    - systempaths=unconfined # the kernel mounts a new /proc only if no part of the old one is hidden
  devices: ["${FUSE:-/dev/null}"] # FUSE=/dev/fuse, for data folders; Docker starts nothing if a device is missing
  tmpfs: ["/tmp:exec,mode=1777"]
  stop_grace_period: 30s

x-files: &files {type: bind, source: "${FOLDER:-.}", target: /files, bind: {create_host_path: false}}

x-passed-on: &passed-on # if you set them
  SHOAL_TIMEOUT_FACTOR:
  SHOAL_NODE_INTERNET:
  SHOAL_NODE_REGISTRY_MIRROR:
  SHOAL_NODE_INSECURE_REGISTRIES:

x-health: &health {interval: 10s, timeout: 20s, start_period: 300s, start_interval: 1s}

x-etcd: &etcd
  <<: *service
  networks:
    underlay: {aliases: [shoal-store]} # one name for all running members
  attach: false # to see the logs: docker compose logs etcd-1
  stop_grace_period: 2s # without this, the leader waits longer for a new leader, even if all other members have stopped
  working_dir: /run/shoal/etcd-keys
  command:
    - sh
    - -ec
    - >-
      until [ -e etcd/cert.pem ]; do sleep 0.1; done;
      exec etcd --name $$HOSTNAME --data-dir /var/lib/shoal/etcd --log-level warn --enable-grpc-gateway=false
      --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://$$HOSTNAME:2379
      --listen-peer-urls https://0.0.0.0:2380 --initial-advertise-peer-urls https://$$HOSTNAME:2380
      --initial-cluster etcd-1=https://etcd-1:2380,etcd-2=https://etcd-2:2380,etcd-3=https://etcd-3:2380
      --listen-metrics-urls http://127.0.0.1:2381
      --auto-compaction-mode revision --auto-compaction-retention 10000
      --client-cert-auth --trusted-ca-file etcd/ca.pem --cert-file etcd/cert.pem --key-file etcd/key.pem
      --peer-client-cert-auth --peer-trusted-ca-file etcd/ca.pem --peer-cert-file etcd/cert.pem --peer-key-file etcd/key.pem
      --peer-cert-allowed-cn etcd
  healthcheck: # needs a majority of the members
    <<: *health
    test: [CMD, busybox, wget, -qO-, -Y, "off", "http://127.0.0.1:2381/health"]

services:
  shoal:
    <<: *runs-containers
    build:
      dockerfile: deploy/Dockerfile
      context: .
      target: shoal
      args:
        BASE: ${PYTHON_IMAGE:-python:3.15-slim-trixie}
        NODE_JS: ${NODE_JS_IMAGE:-node:26-trixie-slim}
        APT_PACKAGES: ${APT_PACKAGES:-}
        USER_ID: ${USER_ID:-1000} # on Linux, the owner of your folder
        GROUP_ID: ${GROUP_ID:-1000}
    hostname: shoal
    networks:
      access: {}
      underlay: {aliases: [shoal-console]}
    ports:
      - 127.0.0.1:${ENGINE_PORTS:-23761-23769}:${ENGINE_PORTS:-23761-23769}
      - 127.0.0.1:${SHOAL_WEB_PORTS:-8801-8805}:${SHOAL_WEB_PORTS:-8801-8805}
      - 127.0.0.1:${PORTS:-8080-8089}:${PORTS:-8080-8089}
    environment:
      <<: *passed-on
      SHOAL_COMPOSE_STORE: shoal-store:2379
      SHOAL_KERNEL_SOURCE:
      ENGINE_PORTS: ${ENGINE_PORTS:-23761-23769}
      SHOAL_WEB_PORTS: ${SHOAL_WEB_PORTS:-8801-8805}
      PORTS: ${PORTS:-8080-8089}
    volumes:
      - *files
      - home:/var/lib/shoal # the keys of the CA and of the operator, your packages, the guest kernel
      - host-keys:/run/shoal/host-keys
      - etcd-keys:/run/shoal/etcd-keys
      - broker:/run/shoal/broker:ro
    healthcheck: # the hosts have joined, and the ports are open
      <<: *health
      test: [CMD, test, -e, /tmp/shoal-ready]

  node:
    <<: *runs-containers
    scale: ${NODES:-3}
    command: [/opt/shoal/bin/python, -P, -m, shoal.cli.in_container.host]
    working_dir: /var/lib/shoal
    networks:
      internet: {}
      underlay: {aliases: [shoal-hosts]}
    environment:
      <<: *passed-on
      FAST_PATH: ${FAST_PATH:-1}
      SITES: ${SITES:-} # a file in your folder, as for `shoal up --sites`; NODES must be the number of its hosts
      SHOAL_NODE_CLUSTER: ${COMPOSE_PROJECT_NAME}
      SHOAL_NODE_STORE: '["shoal-store:2379"]'
      SHOAL_NODE_BROKER: /run/shoal/broker/mqtt.sock
      SHOAL_NODE_SOCKET: /tmp/docker.sock
      SHOAL_NODE_LOG_FILE: /dev/stdout
      DOCKER_HOST: unix:///tmp/docker.sock # for `docker compose exec node docker ps`, also while the host is cut off
    volumes:
      - *files
      - nodes:/var/lib/shoal
      - host-keys:/run/shoal/host-keys:ro
      - broker:/run/shoal/broker:ro
    healthcheck: # the Engine API answers
      <<: *health
      test: [CMD, curl, -fsS, --noproxy, "*", --unix-socket, /tmp/docker.sock, "http://localhost/_ping"]

  fast-path: # lets the kernel carry the traffic between containers, past the network underlay
    <<: *runs-containers
    scale: ${FAST_PATH:-1} # FAST_PATH=0 sends all traffic between hosts through their own interfaces
    command: [/opt/shoal/bin/python, -P, -m, shoal.cli.in_container.fast_path]
    working_dir: /var/lib/shoal
    network_mode: none
    devices: []
    environment: *passed-on
    volumes: ["nodes:/var/lib/shoal"]
    healthcheck:
      <<: *health
      test: [CMD, socat, -u, /dev/null, "UNIX-CONNECT:fabric.sock,socktype=5"] # SOCK_SEQPACKET

  etcd-1:
    <<: *etcd
    hostname: etcd-1
    volumes: ["etcd-1:/var/lib/shoal", "etcd-keys:/run/shoal/etcd-keys:ro"]

  etcd-2:
    <<: *etcd
    hostname: etcd-2
    volumes: ["etcd-2:/var/lib/shoal", "etcd-keys:/run/shoal/etcd-keys:ro"]

  etcd-3:
    <<: *etcd
    hostname: etcd-3
    volumes: ["etcd-3:/var/lib/shoal", "etcd-keys:/run/shoal/etcd-keys:ro"]

  mqtt: # it has a socket and no port, so the containers inside the hosts cannot reach it
    <<: *service
    command: [/opt/shoal/bin/python, -P, -m, shoal.cluster.live.broker, /run/shoal/broker/mqtt.sock]
    network_mode: none
    volumes: ["broker:/run/shoal/broker"]
    healthcheck:
      <<: *health
      test: [CMD, nc, -zU, /run/shoal/broker/mqtt.sock]

networks:
  access: {}
  internet: {}
  underlay: {internal: true}

volumes:
  home: {}
  nodes: {}
  host-keys: {}
  etcd-keys: {}
  broker: {}
  etcd-1: {}
  etcd-2: {}
  etcd-3: {}
