# Usage: sh switch.sh NUMBER. Bridges eth0 and eth1, with STP's shortest times, in hundredths of a second.
set -e
ip link add br0 type bridge stp_state 1 priority $(($1 * 4096)) hello_time 100 forward_delay 200 max_age 600
# Otherwise a switch may keep sending to a silent neighbour, where it has last seen an address, for five minutes.
ip link set br0 type bridge ageing_time 500
for port in eth0 eth1; do
    ip address flush dev $port
    ip link set $port master br0
done
ip address add "192.0.2.$1/24" dev br0
ip link set br0 up
exec sleep infinity
