title: 'buggy-shop, unsafe-retry:web:redis:EVAL'
nodes: 5
compose: ..
place: {proxy: node-2, redis: node-3, web: node-4, worker: node-5}
networks: {play_default: {ipam_options: {com.docker.network.ipam.serial: 'false'}, alias: buggy-shop_default}}
finding: {kind: unsafe-retry, service: web, callee: redis, experiments: ['web -> redis: lose reply to EVAL'], outage: 6s}
settle: 12s
timeline:
  - {at: 0s, do: exec, local: true, folder: .., command: [pytest, tests/]}
