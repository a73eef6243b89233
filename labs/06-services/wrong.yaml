the address of another network:
  replace: [[<<net>> --replicas, trial --replicas]]
  loses: [A container reaches the service]
  says: only in the networks that it joins
dnsrr:
  replace: [["-p <<port>>:80", --endpoint-mode dnsrr]]
  loses: [Each host has the port]
  says: no virtual address
pinned to one host:
  replace: [[--replicas, --constraint node.hostname==node-1 --replicas]]
  loses: [The replicas run]
  says: bound to some hosts
no other host takes tasks:
  replace: [[docker run, "shoal wait 5s; for n in node-1 node-2 node-3; do [ $n = <<drained>> ] || docker node update --availability pause $n; done; docker run"]]
  loses: [A host can leave]
  says: must run again
all at once:
  replace: [[--replicas, --update-parallelism 0 --replicas]]
  loses: [An update loses nothing]
  says: stops all tasks at the same time
one replica:
  replace: [["--replicas <<replicas>>", ""]]
  loses: [The replicas run]
  says: running tasks
the service in another network:
  replace:
    - - <<net>> --replicas
      - trial --replicas
    - - sleep infinity
      - "sleep infinity; docker network connect trial <<client>>"
  loses: [A container reaches the service]
  says: through another network
all at once by number:
  replace: [["--replicas", "--update-parallelism 10 --update-order start-first --replicas"]]
  loses: [An update loses nothing]
  says: fewer than all
the port of another service:
  replace: [["-p <<port>>:80 nginx", "nginx; docker service create -d --name side -p <<port>>:80 nginx"]]
  loses: [Each host has the port]
  says: Something else publishes
ports of two hosts:
  replace: [["-p <<port>>:80 nginx", 'nginx; for n in 2 3; do (eval "$(shoal env node-$n)"; docker run -d -p <<port>>:80 nginx); done']]
  loses: [Each host has the port]
  says: does not answer on each host
another image:
  replace: [[":80 nginx", ":80 traefik/whoami"]]
  loses: [The replicas run]
  says: are no nginx
