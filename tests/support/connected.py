"""Reaches a local cluster as if it ran on other machines: only through etcd, gRPC and its operator ports."""

import asyncio
from contextlib import contextmanager

from shoal.cluster import lifecycle
from shoal.cluster.record import BENCH, require_running_cluster
from shoal.cluster.remote import connect


@contextmanager
def connected_to(name):
    cluster, far = require_running_cluster(name), f"{name}-far"
    try:
        asyncio.run(connect(far, cluster.etcd_endpoints, cluster.certificate_directory / BENCH))
        yield far
    finally:
        lifecycle.delete(far)
