"""Lets the kernel be the host, once a real program on the host network captures packets, or may change it.

The network namespace of `--network host` then gets Docker's rules and the frames of all interfaces, and stays
until the node ends. So the kernel applies addresses, routes, devices and firewall rules, and Shoal interprets
none. That is slow. When those programs have ended and left no change, containers' traffic bypasses it again.

    router.py         the host's frames, and bridges.py those between the containers of a bridge
    docker_rules.py   Docker's rules for the present networks and ports; iptables.py installs them
    conntrack.py      copies connections between the kernel and the emulated NAT table
    gate.py           traffic between nodes, which is not on the LAN: the kernel judges a stand-in packet
    tunnel.py         the gate, for the datagrams of overlays
    control.py        the gate, for the swarm's ports 2377 and 7946
    adoption.py       copies what containers have added to the emulated stack; netlink.py reads it
    customization.py  tells whether any change is left
    audit.py          names the changes that cannot take effect

node/edge/netns/host_takeover.py puts these together. Shoal's own rules are in node/keeper/host_rules.py.
"""
