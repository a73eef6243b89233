title: A new service never starts
issue: moby#30916
sees: |
  A service should run only on the host with the fast disk. This host has the label, and nothing else runs there. But
  the service stays at 0/1 replicas, and `docker service create` waits forever.
reproduce:
  - {on: node-1, run: docker node update --label-add node.labels.disk=ssd node-2}
  - {on: node-1, run: "docker service create -d --name db --constraint node.labels.disk==ssd nginx && sleep 2"}
diagnosis:
  - {on: node-1, run: docker service ls, shows: "0/1 replicas"}
  - {on: node-1, run: docker service ps --no-trunc db, shows: "no suitable node (scheduling constraints not satisfied on 3 nodes)"}
  - {on: node-1, run: "docker service inspect --format '{{.Spec.TaskTemplate.Placement.Constraints}}' db", shows: "The service requires a host with the label disk=ssd ..."}
  - {on: node-1, run: "docker node inspect --format '{{.Spec.Labels}}' node-2", shows: "... but the label of node-2 is called node.labels.disk."}
cause: |
  In a constraint, `node.labels.` is a prefix that selects a label. It is not part of the label's name. So no host
  has the label `disk`, and the task waits until one has it. Docker does not call this an error, because a matching
  host could join at any time.
remedy: |
  Add the label with the right name: `docker node update --label-add disk=ssd`. The task starts at once.
fix:
  - {on: node-1, run: docker node update --label-rm node.labels.disk --label-add disk=ssd node-2}
  - {on: node-1, run: "sleep 3 && docker service ps db", shows: "The task runs on node-2."}
fixed:
  add:
    - {at: 3s, do: update-node, node: node-2, labels: {disk: ssd}}
fails: no suitable node (scheduling constraints not satisfied on 3 nodes)
---
title: A new service never starts
timeline:
  - {at: 1s, do: update-node, node: node-2, labels: {node.labels.disk: ssd}}
  - {at: 2s, do: create-service, name: db, service: {image: nginx, constraints: [node.labels.disk==ssd]}}
  - {at: 4s, do: expect, service: db, converged: true, on: [node-2], within: 10s}
