# A follower of etcd calls an election after a random time between one and two election timeouts without its
# leader. The first of two followers does so after 4/3 of a timeout on average, and recovery_s follows that.
# Play it live, or on virtual time:
#     shoal play examples/measure/etcd-election.yaml --repeat 5 --keep results
#     shoal sim examples/measure/etcd-election.yaml --guest --repeat 5 --keep results
title: The time for which etcd has no leader follows its election timeout
vary: {election_timeout_ms: [400, 800, 1200, 1600]}
nodes: 3
networks: {app: {driver: overlay}}
containers:
  client: {on: node-1, network: app}
  etcd:
    replicas: 3
    network: app
    image: python  # it has the etcd of your machine
    command: [etcd, --name, "{name}", --data-dir, /data, --unsafe-no-fsync,
      --heartbeat-interval, "20", "--election-timeout=${election_timeout_ms}",
      --initial-cluster, "{each:{name}=http://{name}:2380}",
      --listen-peer-urls, "http://0.0.0.0:2380", --initial-advertise-peer-urls, "http://{name}:2380",
      --listen-client-urls, "http://0.0.0.0:2379", --advertise-client-urls, "http://{name}:2379"]
traffic:  # the 16 clients outnumber the 12.5 writes of one timeout, so a write is sent every 20 ms throughout
  - {system: etcd, model: set, from: client, to: etcd-*, rate: 50/s, timeout: 250ms}
timeline: [{at: 1s, do: kill, container: primary=etcd-*}]
lasts: 5s
