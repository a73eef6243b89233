"""The ten workloads: the clients' requests, and how responses are judged (Maelstrom, doc/workloads.md).

workload.py has their base class, and catalogue.py lists them.
"""
