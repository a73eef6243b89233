title: 'buggy-shop, redis: new address'
nodes: 5
compose: ../compose.yaml
place: {proxy: node-2, redis: node-3, web: node-4, worker: node-5}
networks: {play_default: {ipam_options: {com.docker.network.ipam.serial: 'false'}, alias: buggy-shop_default}}
timeline:
  - {at: 0s, do: exec, local: true, folder: .., command: [pytest, tests/], within: 39s, blocks: true}
  - {at: 0s, do: kill, containers: [redis], for: 3m, new_address: true}
  - {at: 200ms, do: exec, local: true, folder: .., command: [pytest, tests/], timeout: 62s, may_fail: true}
  - {at: 3.3s, do: heal}
  - {at: 4.1s, do: exec, local: true, folder: .., command: [pytest, tests/], within: 30s, timeout: 54s}
