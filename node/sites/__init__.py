"""Puts the links between sites (node/topology.py) into a node's traffic.

A link is made of the impairments of node/chaos, but it is no fault. It lies below the faults, between them
and the wire, so nothing that lists, heals or excuses faults sees it.

Faults could not stand in for a link: they end when a host restarts, the checks excuse what they cause, and
the hosts of a site would not share their bandwidth.
"""
