"""Gives containers internet access (gateway.py), or tells the user why they have none (notices.py).

The host masquerades a container's packets, and sends them over the LAN and its uplink (uplink.py), where
faults apply, to a gateway that relays them through real sockets.

The gateway uses Shoal's own TCP stack, because pasta or slirp4netns would add a process to each host.
"""
