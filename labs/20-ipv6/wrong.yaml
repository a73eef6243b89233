the group for the address:
  replace: [["wanted: fd00:<<site>>:1:9::c0", "wanted: ff02::1:ff"]]
  loses: [Neighbour discovery]
  says: not in the IPv6 header
the group of all nodes:
  replace: [["ff02::1:ff<<high>>:<<low>>", "ff02::1"]]
  loses: [Neighbour discovery]
  says: last 24 bits
any address for the collector:
  replace: [["--ip6 fd00:<<site>>:1:9::c0<<high>>:<<low>>", ""]]
  loses: [The sensor finds its collector]
  says: unless you name it
both families:
  replace: [[-o com.docker.network.enable_ipv4=false, ""]]
  loses: [A second subnet]
  says: takes nothing away
ten after nine:
  replace: [[":1:a::/64", ":1:10::/64"]]
  loses: [A second subnet]
  says: hexadecimal
the viewer joins the collector:
  replace: [[docker network connect <<annex>> collector, ""], [sleep infinity, "sleep infinity; docker network connect field <<viewer>>"]]
  loses: [A second subnet]
  says: to both networks instead
the PIN for the code:
  replace: [["code: <<code>>", "code: <<pin>>"]]
  loses: [Inside the tunnels]
  says: with its keys
the overhead of VXLAN:
  replace: [["overhead: 76", "overhead: 50"]]
  loses: [Inside the tunnels]
  says: ESP adds
no encryption:
  replace: [[--opt encrypted, ""]]
  loses: [The PIN is encrypted]
  says: cannot be added later
the wrong host:
  replace: [[shoal env node-2, shoal env node-1]]
  loses: [The PIN is encrypted]
  says: only on the container's host
both networks:
  replace: [[docker network disconnect plain <<server>>, ""]]
  loses: [The PIN is encrypted]
  says: still in plain
another clear overlay:
  replace:
    - [docker network disconnect plain <<client>>, "docker network disconnect plain <<client>>; docker network create -d overlay --attachable added; docker network connect added <<client>>"]
    - [docker network disconnect plain <<server>>, "docker network disconnect plain <<server>>; docker network connect added <<server>>"]
  loses: [The PIN is encrypted]
  says: drops ESP
the page over a third network:
  replace:
    - - docker network connect <<annex>> collector
      - "docker network create side; docker network connect side collector"
    - - sleep infinity
      - "sleep infinity; docker network connect side <<viewer>>"
  loses: [A second subnet]
  says: collector is not there
another server:
  replace: [[<<low>> nginx, <<low>> traefik/whoami]]
  loses: [The sensor finds its collector]
  says: is no nginx
a new client:
  replace: [[docker network connect <<net>> <<client>>, "docker rm -f <<client>>; docker run -d --name <<client>> --network <<net>> alpine sleep infinity"]]
  loses: [The PIN is encrypted]
  says: not replaced
a new server:
  replace: [[docker network connect <<net>> <<server>>, "docker rm -f <<server>>; docker run -d --name <<server>> --network <<net>> nginx"]]
  loses: [The PIN is encrypted]
  says: keeps no log
