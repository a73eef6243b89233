x-balancer: &balancer
  build: .
  network_mode: host
  cap_add: [NET_ADMIN]
  command:
    - sh
    - -ec
    - |
      cat >/tmp/keepalived.conf <<END
      vrrp_instance web {
        interface eth0
        virtual_router_id 51
        priority $$PRIORITY
        virtual_ipaddress {
          192.168.65.200/24
        }
      }
      END
      exec keepalived --dont-fork --log-console --vrrp --use-file /tmp/keepalived.conf
x-web: &web
  image: alpine:built-in
  init: true
  command: [httpd, -f, -h, /etc]
  ports: ["8080:80"]
services:
  lb1:
    <<: *balancer
    environment: {PRIORITY: 150}
    healthcheck: {test: ip address show eth0 | grep -q 192.168.65.200, interval: 1s, retries: 60}
  lb2:
    <<: *balancer
    environment: {PRIORITY: 100}
    depends_on: {lb1: {condition: service_healthy}}
  web1: {<<: *web, hostname: web1}
  web2: {<<: *web, hostname: web2}
  client: {image: "alpine:built-in", init: true, command: [sleep, infinity]}
