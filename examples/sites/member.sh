# Runs the member of etcd with the name $1. The timeouts are in milliseconds, and suit round trips of 200 ms.
# Without fsync, the disk adds nothing to the time of a write.
exec etcd --name "$1" --data-dir /tmp/etcd --log-level warn --unsafe-no-fsync \
    --heartbeat-interval 200 --election-timeout 2000 \
    --initial-cluster etcd-eu=http://etcd-eu:2380,etcd-us=http://etcd-us:2380,etcd-asia=http://etcd-asia:2380 \
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "http://$1:2380" \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "http://$1:2379"
