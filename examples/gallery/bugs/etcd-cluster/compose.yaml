x-member: &member
  image: host
  restart: always
  volumes: ["${BUILD:?the folder of the build}:/srv:ro"]
  command:
    - sh
    - -c
    - exec /srv/etcd --name $$HOSTNAME --data-dir /data/etcd --snapshot-count 100 --unsafe-no-fsync=${NO_FSYNC:-false}
      --initial-cluster n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$$HOSTNAME:2379
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$$HOSTNAME:2380
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
