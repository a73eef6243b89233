title: Services while nodes come and go
about: Tasks end, their nodes die, freeze and change, and the managers go on deciding.
nodes: 4
networks:
  web: {}
services:
  web: {image: nginx, network: web, replicas: 3, publish: ["8080:80"]}
  restless: {image: alpine, command: [sleep, "3"], replicas: 2, restart_policy: {delay: 1s}, secrets: {pw: swordfish}}
timeline:
  - {at: 1s, do: update-node, node: node-4, labels: {disk: ssd}}
  - {at: 1500ms, do: create-service, name: disk, service: {image: nginx, constraints: [node.labels.disk==ssd]}}
  - {at: 1500ms, do: update-node, node: node-4, role: worker}
  - {at: 2s, do: scale, service: web, replicas: 5}
  - {at: 3s, do: create-service, name: rival, service: {image: nginx, publish: ["8080:80"]}, fails: already in use}
  - {at: 4s, do: update-service, service: web, environment: {COLOR: blue}}
  - {at: 20s, do: pause, node: node-1, for: 6s}
  - {at: 30s, do: update-node, node: node-4, labels: {disk: null}}
  - {at: 30s, do: update-node, node: node-3, labels: {disk: ssd}}
  - {at: 40s, do: update-node, node: node-2, availability: drain}
  - {at: 50s, do: kill, node: node-4}
  - {at: 85s, do: start, node: node-4}
  - {at: 95s, do: expect, service: web, converged: true, within: 10s}
