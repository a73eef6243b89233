"""Puts the links between sites (node/topology.py) into a node's traffic.

A link is made of the impairments of node/chaos, but it is no fault. It lies below the faults, between them
and the wire, so nothing that lists, heals or excuses faults sees it.
"""
