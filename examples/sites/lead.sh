# Makes the member with the name $1 the leader.
id=$(etcdctl member list | grep ", $1," | cut -d, -f1)
exec etcdctl --endpoints etcd-eu:2379,etcd-us:2379,etcd-asia:2379 move-leader "$id"
