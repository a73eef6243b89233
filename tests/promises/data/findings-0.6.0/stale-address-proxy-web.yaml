title: 'shop, stale-address:proxy:web'
nodes: 5
compose: ../compose.yaml
place: {proxy: node-2, redis: node-3, web: node-4, worker: node-5}
networks: {play_default: {ipam_options: {com.docker.network.ipam.serial: 'false'}, alias: shop_default}}
finding: {kind: stale-address, service: proxy, callee: web, experiments: ['web: new address']}
timeline:
  - {at: 0s, do: exec, local: true, folder: .., command: [pytest, tests/]}
