x-member: &member
  image: host
  restart: always
  volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./nats.conf:/app/nats.conf:ro"]
  environment: {SYNC_INTERVAL: "'${SYNC_INTERVAL:-always}'"}
  command: [/srv/nats-server, --config, /app/nats.conf]
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
