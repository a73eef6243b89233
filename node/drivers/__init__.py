"""Network drivers: null, host, bridge, macvlan, ipvlan and overlay, and remote for plugins.

Start with base.py, the driver interface. machine.py is the host's emulated network hardware, which all
drivers use, and firewall.py holds the host's rules for forwarding between networks.
"""
