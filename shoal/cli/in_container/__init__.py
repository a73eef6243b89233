"""Runs Shoal in Docker containers: the console (__main__.py) and the hosts (host.py).

compose.yaml in the root of the repository starts them, and docs/reference/cluster/run-in-docker.md describes
their use.
"""
