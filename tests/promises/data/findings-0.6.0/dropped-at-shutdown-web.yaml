title: 'shop, dropped-at-shutdown:web'
nodes: 5
compose: ../compose.yaml
place: {proxy: node-2, redis: node-3, web: node-4, worker: node-5}
networks: {play_default: {ipam_options: {com.docker.network.ipam.serial: 'false'}, alias: shop_default}}
finding: {kind: dropped-at-shutdown, service: web, experiments: ['web: stop during a request']}
timeline:
  - {at: 0s, do: exec, local: true, folder: .., command: [pytest, tests/]}
