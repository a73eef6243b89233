# Says which switch this one takes for the root, and how many of its ports forward frames.
# The root's id begins with its priority, such as 1000 in hexadecimal for s1. The state 3 is "forwarding".
cd /sys/class/net/br0 || exit
echo "root s$(cut -c1 bridge/root_id), $(cat brif/*/state | grep -c 3) forwarding"
