x-member: &member
  image: host
  restart: always
  volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./consul.json:/app/consul.json:ro"]
  command: /srv/consul agent -config-file /app/consul.json -data-dir ${DATA_DIR:-/data}
# Servers that swap their addresses in a restart can elect two leaders.
networks: {default: {ipam: {config: [{subnet: 10.77.0.0/24}]}}}
services:
  n1: {<<: *member, hostname: n1, networks: {default: {ipv4_address: 10.77.0.11}}}
  n2: {<<: *member, hostname: n2, networks: {default: {ipv4_address: 10.77.0.12}}}
  n3: {<<: *member, hostname: n3, networks: {default: {ipv4_address: 10.77.0.13}}}
