x-member: &member
  image: host
  restart: always
  volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./consul.json:/app/consul.json:ro"]
  command: /srv/consul agent -config-file /app/consul.json -data-dir ${DATA_DIR:-/data}
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
