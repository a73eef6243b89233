# A variant of compose.yaml in the root of the clone: its console alone, with the hosts inside (docs/reference/cluster/run-in-docker.md).
#
#   docker compose up --detach --wait
#   docker compose exec shoal bash
#
#      your machine                  the container
#        your folder  ------------->   /files
#        127.0.0.1:23761 ... ------>   the Engine API of node-1 ...      asks for a client certificate
#        127.0.0.1:8801 ...  ------>   live pages                        ask for their token
#        127.0.0.1:8080 ...  ------>   what `docker run -p` publishes
#                                      etcd, gRPC, MQTT                  not published
name: shoal-whole

services:
  shoal:
    image: shoal-whole:${USER_ID:-1000}-${GROUP_ID:-1000}
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
      target: shoal
      args:
        BASE: ${PYTHON_IMAGE:-python:3.15-slim-trixie}
        NODE_JS: ${NODE_JS_IMAGE:-node:26-trixie-slim}
        APT_PACKAGES: ${APT_PACKAGES:-}
        USER_ID: ${USER_ID:-1000} # on Linux, the owner of your folder
        GROUP_ID: ${GROUP_ID:-1000}
    pull_policy: never # no registry has it
    hostname: shoal
    ports:
      - 127.0.0.1:${ENGINE_PORTS:-23761-23769}:${ENGINE_PORTS:-23761-23769}
      - 127.0.0.1:${SHOAL_WEB_PORTS:-8801-8805}:${SHOAL_WEB_PORTS:-8801-8805}
      - 127.0.0.1:${PORTS:-8080-8089}:${PORTS:-8080-8089}
    environment:
      NODES: ${NODES:-3}
      ENGINE_PORTS: ${ENGINE_PORTS:-23761-23769}
      SHOAL_WEB_PORTS: ${SHOAL_WEB_PORTS:-8801-8805}
      PORTS: ${PORTS:-8080-8089}
      SHOAL_NODE_INTERNET: # these are passed on if you set them
      SHOAL_TIMEOUT_FACTOR:
      SHOAL_NODE_REGISTRY_MIRROR:
      SHOAL_NODE_INSECURE_REGISTRIES:
      SHOAL_KERNEL_SOURCE:
    volumes:
      - {type: bind, source: "${FOLDER:-../..}", target: /files, bind: {create_host_path: false}}
      - home:/var/lib/shoal # clusters, images and certificates; overlay mounts need a real file system
    devices: ["${FUSE:-/dev/null}"] # FUSE=/dev/fuse, for data folders; Docker starts nothing if a device is missing
    read_only: true
    tmpfs: ["/tmp:exec,mode=1777"]
    # No process runs as root, and Shoal has no capability. It makes its containers in user namespaces.
    cap_drop: [ALL]
    cap_add: [SETUID, SETGID] # only newuidmap and newgidmap get them: containers can have users besides root
    security_opt:
      - seccomp=seccomp.json # Docker's profile refuses to make namespaces and mounts
      - apparmor=unconfined # Docker's profile refuses mounts
      - systempaths=unconfined # the kernel mounts a new /proc only if no part of the old one is hidden
    stop_grace_period: 80s # its containers get up to a minute
    healthcheck: # the cluster has started, and the ports are open
      test: [CMD, test, -e, /tmp/shoal-ready]
      interval: 30s
      start_period: 120s
      start_interval: 1s

volumes:
  home: {}
