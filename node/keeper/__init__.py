"""The keeper: a small program beside each node that holds its containers' processes, networks and mounts.

It is PID 1 in its own namespaces. When it exits, the kernel kills its containers and frees all the rest.
Begin with main.py. The node talks to it through node/edge/keeper_client/connection.py. To start fast and stay
small, the keeper imports only this folder, a few modules of shoal.system and the standard library.
"""
