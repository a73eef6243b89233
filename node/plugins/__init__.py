"""Docker plugins: how a node finds and calls them, and how it undoes what they did.

Start with plugin.py, the protocol common to all plugins. network_plugin.py is the client for networks and
endpoints, ipam_plugin.py for subnets and addresses. compensations.py keeps the calls that undo what a plugin
did. node/drivers/remote.py is the network driver on top of them.
"""
