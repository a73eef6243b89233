title: Every third request to a service times out
issue: moby#26060
sees: |
  A service had three tasks, and now has two. Since then, every third request from containers on one host gets no
  answer. On other hosts, all requests work. All tasks of the service are running.
reproduce:
  - {on: node-1, run: docker network create -d overlay --attachable app}
  - {on: node-1, run: docker service create --name web --network app --replicas 3 nginx}
  - {on: node-2, run: docker run -d --name near --network app alpine sleep infinity}
  - {on: node-3, run: docker run -d --name far --network app alpine sleep infinity}
  - {run: shoal chaos backends --on node-3 --for 10m}
  - {on: node-1, run: "docker service scale web=2 && sleep 5"}
diagnosis:
  - {on: node-3, run: "docker exec far sh -c 'for n in 1 2 3; do timeout 2 wget -q -O - http://web || echo no answer; done'", shows: "two answers, and one request without an answer"}
  - {on: node-2, run: "docker exec near sh -c 'for n in 1 2 3; do timeout 2 wget -q -O - http://web || echo no answer; done'", shows: "three answers: the service works"}
  - {on: node-3, run: docker exec far nslookup tasks.web, shows: "two addresses: the name server knows that there are only two tasks"}
  - {run: shoal tables node-3 app, shows: "The load balancer of node-3 still has three tasks. The one of node-2 has two."}
  - {run: shoal chaos list, shows: "the reason: the load balancer of node-3 does not learn that tasks stop."}
cause: |
  The name of a service resolves to one virtual IP. Each host has its own load balancer behind it, with its own list of
  tasks. The one on node-3 did not learn that a task has stopped. So it still sends every third request there.
remedy: |
  Let the host receive updates again (`shoal chaos heal`). With a Docker engine, restart the daemon on this host: it
  then rebuilds the list. Clients should retry after a timeout: the next request goes to another task.
fix:
  - {run: shoal chaos heal}
  - {on: node-3, run: "docker exec far sh -c 'for n in 1 2 3; do timeout 2 wget -q -O - http://web || exit 1; done'", shows: "three answers"}
fixed:
  drop: [lost-updates]
fails: "far could not read web"
---
title: Every third request to a service times out
networks:
  app: {}
containers:
  far: {on: node-3, network: app}
services:
  web: {image: nginx, network: app, replicas: 3}
timeline:
  - {at: 1s, do: backends-kept, on: [node-3], for: 25s, id: lost-updates}
  - {at: 2s, do: scale, service: web, replicas: 2}
  - {at: 3s, do: expect, service: web, converged: true, within: 15s}
  - {at: 18s, do: expect, from: far, fetches: web}
  - {at: 20s, do: expect, from: far, fetches: web}
  - {at: 22s, do: expect, from: far, fetches: web}
