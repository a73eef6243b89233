# HAProxy resolves the name of its backend once. The repair adds `resolvers`.
services:
  web:
    extends: {file: services.yaml, service: program}
    command: node web.js
  proxy:
    extends: {file: services.yaml, service: server}
    command: /build/usr/sbin/haproxy -n 200 -f ${VARIANT}.cfg
    environment: {LD_LIBRARY_PATH: "/build/usr/lib/x86_64-linux-gnu:/build/usr/lib/aarch64-linux-gnu"}
    depends_on: [web]
    ports: ["${PORT}:8000"]
