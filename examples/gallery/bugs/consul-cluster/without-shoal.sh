#!/bin/sh
# Shows that a server of Consul stays outside its cluster if all servers restart while it is cut off.
# The others remove it from Raft, and it has no leader a minute after the cut.
# Usage: without-shoal.sh PATH_OF_CONSUL. It needs ip and curl.
set -eu
[ "${2:-}" = inside ] || exec unshare --net --mount --map-root-user sh "$0" "$1" inside
mount -t tmpfs none /run
ip link add lan up type bridge
for n in 1 2 3; do
    ip netns add n$n
    ip link add v$n up master lan type veth peer eth0 netns n$n
    ip -n n$n address add 10.77.0.1$n/24 dev eth0
    ip -n n$n link set eth0 up
    ip -n n$n link set lo up
done
consul=$1 folder=$(mktemp -d) servers=
trap 'kill -KILL $servers; wait; rm -r "$folder"' EXIT

start_servers() {
    servers=
    for n in 1 2 3; do
        ip netns exec n$n "$consul" agent -server -bootstrap-expect 3 -node n$n -data-dir "$folder/$n" -bind 10.77.0.1$n -client 10.77.0.1$n \
            -retry-join 10.77.0.11 -retry-join 10.77.0.12 -retry-join 10.77.0.13 -retry-interval 1s \
            -hcl disable_update_check=true -hcl 'performance { raft_multiplier = 1 }' >>"$folder/$n.log" 2>&1 &
        servers="$servers $!"
    done
}
show_leaders() {
    for n in 1 2 3; do echo "$1, the leader of n$n is $(ip netns exec n$n curl -s --noproxy '*' 10.77.0.1$n:8500/v1/status/leader)"; done
}

start_servers
sleep 20
show_leaders "Before the cut"
ip link set v1 nomaster
kill -KILL $servers
wait
start_servers
sleep 30
ip link set v1 master lan
sleep 60
show_leaders "A minute after the cut"
