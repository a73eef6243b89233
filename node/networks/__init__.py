"""The networks of a node, with their endpoints, addresses, DNS names and published ports.

Start with controller.py: it implements `docker network`. lifecycle.py creates and removes networks, and
endpoints.py connects containers to them. reconciler.py then syncs drivers and DNS zones with the stores. An
endpoint's address is chosen in node/state/ipam.py, or by a plugin (ipam_drivers.py).
"""
