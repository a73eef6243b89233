"""Makes the hosts' containers the console's cluster "default", for `shoal up`, `down` and `lab start`."""

import os
from contextlib import suppress
lazy import asyncio

from shoal.cli.in_container.layout import BROKER, HOST_KEYS, STORE_VARIABLE, console_keys
from shoal.cluster.lifecycle import check_name_is_free, delete
from shoal.cluster.record import (
    BENCH,
    BROKER_SOCKET,
    METRICS_PASSWORD,
    Cluster,
    ClusterError,
    cluster_directory_path,
    load,
    require_running_cluster,
)
from shoal.system.advice.suggestions import DEFAULT_CLUSTER
from shoal.web.address import serve_live_page_on_demand
lazy from shoal.cluster import remote

PAGE = "page"
"""The file in the cluster's directory that has the address of its live page."""


def can_connect(name: str) -> bool:
    """Return whether this is the console, and the name is that of its hosts."""
    return name == DEFAULT_CLUSTER and STORE_VARIABLE in os.environ


def is_connected(name: str) -> bool:
    """Return whether the cluster of this name is the hosts' containers now."""
    return connected_cluster(name) is not None


def connected_cluster(name: str) -> Cluster | None:
    """Return the last record of the cluster of this name, if it is the hosts' containers."""
    try:
        cluster = load(name) if can_connect(name) else None
    except ClusterError:
        return None  # each command that needs the record reports this
    return cluster if cluster and cluster.etcd_endpoints == (os.environ[STORE_VARIABLE],) else None


def connect() -> tuple[Cluster, str]:
    """Connect to the hosts, or stay connected. Return them and their page's address. Raises ClusterError."""
    directory = cluster_directory_path(DEFAULT_CLUSTER)
    page = directory / PAGE
    if not is_connected(DEFAULT_CLUSTER):
        check_name_is_free(DEFAULT_CLUSTER)
        delete(DEFAULT_CLUSTER)  # what is left of a first start that was killed
        asyncio.run(remote.connect(DEFAULT_CLUSTER, [os.environ[STORE_VARIABLE]], console_keys() / BENCH))
    for shared in (HOST_KEYS / METRICS_PASSWORD, BROKER / BROKER_SOCKET):
        with suppress(FileExistsError):
            (directory / shared.name).symlink_to(shared)
    cluster = require_running_cluster(DEFAULT_CLUSTER)
    if not page.exists():
        page.write_text(serve_live_page_on_demand(cluster))
    return cluster, page.read_text()
