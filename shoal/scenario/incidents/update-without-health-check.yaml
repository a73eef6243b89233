title: Every update loses requests
issue: moby#32079
sees: |
  A service has two tasks, and an update replaces one after the other. So one of them should always answer. But for
  some seconds, all clients get "Connection refused". `docker service ps` says that the tasks are running.
reproduce:
  - {on: node-1, run: docker network create -d overlay --attachable app}
  - {on: node-1, run: docker service create --name web --network app --replicas 2 nginx}
  - {on: node-2, run: "docker run -d --name client --network app alpine sh -c 'while true; do wget -q -O /dev/null http://web; sleep 0.2; done'"}
  - {on: node-1, run: "docker service update --args \"sh -c 'sleep 5; nginx -g \\\"daemon off;\\\"'\" web", shows: The new version of the program needs five seconds until it answers.}
diagnosis:
  - {on: node-2, run: docker logs client, shows: "Connection refused, for some seconds. So the service had tasks, but none of them listened."}
  - {on: node-1, run: docker service ps web, shows: "Both new tasks were running within a few seconds. The update did not wait for the program."}
  - {on: node-1, run: "docker service inspect --format '{{json .Spec.TaskTemplate.ContainerSpec.Healthcheck}}' web", shows: "null: the service has no health check."}
cause: |
  Without a health check, a task counts as running as soon as its process exists. It gets requests at once, and the
  update stops the next old task. But the new program still loads, and does not listen yet.
remedy: |
  Give the service a health check. Then a task gets requests only after the first successful check, and the update
  waits for this, too. A service with a single task also needs `--update-order start-first`.
fix:
  - {on: node-1, run: docker service update --health-cmd "wget -q -O /dev/null http://localhost" --health-interval 1s --health-retries 10 web}
  - {on: node-2, run: "docker logs --since 10s client && echo no more errors", shows: "This update replaced both tasks, too, but no request was lost."}
fixed:
  set: {services: {web: {healthcheck: {test: "wget -q -O /dev/null http://localhost", interval: 1s, retries: 10}}}}
fails: "fetch client -> web: a request got no answer"
---
title: Every update loses requests
networks:
  app: {}
containers:
  client: {on: node-2, network: app}
services:
  web: {image: nginx, network: app, replicas: 2}
traffic:
  - {from: client, to: web, kind: fetch, every: 250ms, may_lose: 0}
timeline:
  - {at: 1s, do: update-service, service: web, command: [sh, -c, "sleep 5; nginx -g 'daemon off;'"]}
  - {at: 2s, do: expect, service: web, converged: true, update: completed, within: 60s}
