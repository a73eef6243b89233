"""The logic of a container's embedded DNS server at 127.0.0.11, and its name resolution files.

Start at resolver.py: it answers queries from the zones (zone.py) of the container's networks. files.py
writes /etc/hosts and /etc/resolv.conf. The server's sockets are in node/networks/name_server.py.
"""
