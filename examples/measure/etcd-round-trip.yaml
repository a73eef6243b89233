# etcd commits a write once a majority has it, so p50_s is the round trip from the leader to the nearer of
# its two followers: it follows round_trip up to 240 ms, and stays there. Play it live, or on virtual time:
#     shoal play examples/measure/etcd-round-trip.yaml --repeat 5 --keep results
#     shoal sim examples/measure/etcd-round-trip.yaml --guest --repeat 5 --keep results
title: The latency of a commit in etcd follows the round trip to the nearest majority
vary: {round_trip: [160ms, 200ms, 240ms, 280ms, 320ms]}
sites: {home: 1, moving: 1, fixed: 1}
links: [{round_trip: 240ms}, {between: [home, moving], round_trip: "${round_trip}"}]
networks: {app: {driver: overlay}}
containers:
  client: {on: node-1, network: app}
  etcd:
    replicas: 3
    network: app
    image: python  # it has the etcd and the etcdctl of your machine
    command: [etcd, --name, "{name}", --data-dir, /tmp/etcd, --unsafe-no-fsync, --election-timeout, "2000",
      --initial-cluster, "{each:{name}=http://{name}:2380}",
      --listen-peer-urls, "http://0.0.0.0:2380", --initial-advertise-peer-urls, "http://{name}:2380",
      --listen-client-urls, "http://0.0.0.0:2379", --advertise-client-urls, "http://{name}:2379"]
setup:  # etcd-1, at home, becomes the leader
  - containers: [etcd-1]
    command: [sh, -c, "etcdctl --endpoints etcd-1:2379,etcd-2:2379,etcd-3:2379 move-leader
      $(etcdctl member list | grep ', etcd-1,' | cut -d, -f1)"]
traffic: [{system: etcd, model: set, from: client, to: etcd-1, rate: 20/s}]
lasts: 3s
