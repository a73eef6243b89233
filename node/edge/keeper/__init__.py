"""The keeper: a small program beside each node that holds its containers' processes, networks and mounts.

It is process 1 of namespaces of its own. When it ends, the kernel ends and removes all that it holds. Begin
with main.py. The node talks to it through node/edge/keeper_client/connection.py. To start fast and stay
small, the keeper imports only this folder and the standard library.
"""
