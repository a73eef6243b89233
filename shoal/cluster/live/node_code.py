"""Imports all that a node needs to join a swarm and run containers. The supervisor then forks the nodes.

What a node imports after the fork costs time and memory on each host. So a module that an ordinary node
imports lazily belongs here; tests/e2e/test_cheap_hosts.py names those that are missing.
"""

# ruff: noqa: F401 - they are imported for the nodes

import _strptime  # type: ignore[import-not-found]  # datetime.strptime() loads it
import concurrent.futures.thread

import shoal.cluster.wrong_host
import shoal.node.edge.http.join_server
import shoal.node.edge.process
from shoal.node.runtime import catalogue

catalogue.built_in_image_records()  # they are cached
