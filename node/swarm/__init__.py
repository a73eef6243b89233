"""The swarm: which nodes belong to it, which are alive, and how nodes join and leave.

Start with membership.py: it keeps this node a member and probes the others. swarm.py implements `docker node`
and `docker info`; joining.py checks join tokens; node_changes.py promotes, demotes and removes nodes;
address_book.py maps addresses to nodes.
"""
