x-nats: &nats
  image: nats:2.10
  command: [--config, /nats.conf]
  volumes: ["./nats.conf:/nats.conf:ro"]
  restart: always
services:
  n1: {<<: *nats, environment: {NAME: n1, SYNC_INTERVAL: "'${SYNC_INTERVAL:-2m}'"}}
  n2: {<<: *nats, environment: {NAME: n2, SYNC_INTERVAL: "'${SYNC_INTERVAL:-2m}'"}}
  n3: {<<: *nats, environment: {NAME: n3, SYNC_INTERVAL: "'${SYNC_INTERVAL:-2m}'"}}
