title: 'buggy-shop, redis: lose host'
nodes: 5
compose: ../compose.yaml
place: {proxy: node-2, redis: node-3, web: node-4, worker: node-5}
networks: {play_default: {ipam_options: {com.docker.network.ipam.serial: 'false'}, alias: buggy-shop_default}}
timeline:
  - {at: 0s, do: exec, local: true, folder: .., command: [pytest, tests/], within: 39s, blocks: true}
  - {at: 0s, do: kill, node: node-3, for: 3m}
  - {at: 300ms, do: exec, local: true, folder: .., command: [pytest, tests/], timeout: 62s, may_fail: true}
  - {at: 8.1s, do: heal}
  - {at: 10s, do: exec, local: true, folder: .., command: [pytest, tests/], within: 30s, timeout: 54s}
