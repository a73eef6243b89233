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
