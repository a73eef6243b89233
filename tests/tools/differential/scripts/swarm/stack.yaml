# Played by swarm-stacks.txt.
services:
  api:
    image: alpine
    command: sh -c "mkdir -p /www; cat /run/secrets/key >/www/index.html; exec httpd -f -p 80 -h /www"
    secrets: [key]
    stop_grace_period: 1s
    deploy:
      replicas: 2
      placement: {constraints: ["node.platform.os == linux"]}
  store:
    image: alpine
    command: sleep 100000
    stop_grace_period: 1s
    deploy:
      placement: {constraints: ["node.hostname == node-1"]}
secrets:
  key:
    file: password
