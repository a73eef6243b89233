"""Lets the kernel be the host, once a real container on the host network may change that network.

The network namespace of `--network host` then gets the frames of all interfaces of the host, and stays until
the node ends. So the kernel applies addresses, routes, devices and firewall rules, and Shoal interprets none.

    router.py    the host's frames: the kernel routes and filters, the emulated stack keeps Docker's rules
    gate.py      traffic between nodes, which is not on the LAN: the kernel judges a stand-in packet
    tunnel.py    the gate, for the datagrams of overlays
    control.py   the gate, for the swarm's ports 2377 and 7946
    adoption.py  copies what containers have added to the emulated stack; netlink.py reads it
    audit.py     names the changes that cannot take effect

The sockets are in node/edge/netns/host_takeover.py, and Shoal's own rules in node/edge/keeper/host_rules.py.
"""
