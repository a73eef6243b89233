# In fresh namespaces: hosts with a real Docker engine each, on one cable, which nobody else is connected to.
#
#   sh swarm-hosts.sh ENGINE SHARED NUMBER [OUTSIDE]
#
# ENGINE is the tree of the engine's packages. Host N is called node-N, has the address 192.168.65.(N+1), and shares
# the folder SHARED/node-N. OUTSIDE is a device that leads out of these namespaces, or else the way out is 192.168.65.1.
set -e
engine=$1 shared=$2 number=$3 outside=$4

ip link set lo up
ip link add lan type bridge
ip link set lan up
if [ -n "$outside" ]; then ip link set "$outside" master lan up; else ip address add 192.168.65.1/24 dev lan; fi
mkdir -p /run/netns
mount -t tmpfs memory /run/netns
for host in $(seq "$number"); do
    name=node-$host
    ip netns add "$name"
    ip link add "port-$host" type veth peer name eth0 netns "$name"
    ip link set "port-$host" master lan up
    ip -n "$name" link set lo up
    ip -n "$name" link set eth0 up
    ip -n "$name" address add "192.168.65.$((host + 1))/24" broadcast + dev eth0
    ip -n "$name" route add default via 192.168.65.1
    nsenter "--net=/run/netns/$name" unshare --mount --uts --ipc --pid --fork --mount-proc \
        env NAME="$name" sh "$(dirname "$0")/real-host.sh" "$engine" "$shared/$name" "${shared##*/}" &
done
wait
