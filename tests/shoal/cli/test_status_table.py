"""`shoal status` on a terminal of 80 columns."""

import errno
from types import SimpleNamespace
from typing import Any

from rich.console import Console

from shoal.cli.commands.status import render_status
from shoal.cli.fault_status import fault_table_rows, faults_json
from shoal.cluster.hosts.disks import HostDisks


def node(number: int, **fields: Any) -> dict[str, Any]:
    """What is known of one node of ten."""
    return {
        "name": f"node-{number}",
        "state": "ready",
        "role": "manager",
        "lan_address": f"192.168.65.{number + 1}",
        "underlay_address": f"127.0.1.{number + 1}",
        "current": number == 1,
        "containers": 2,
        "seen_by": [],
        "store": "connected",
        "revision": 1234,
        **fields,
    }


def test_addresses_and_images_can_be_copied_from_a_narrow_terminal() -> None:
    service = {
        "name": "app_web",
        "mode": "replicated",
        "running": 3,
        "desired": 3,
        "image": "python:3.12-slim",
        "nodes": {"node-1": 1, "node-2": 1, "node-4": 1},
        "update": "rollback_completed",
    }
    nodes = [node(1), node(9, store="away", store_since_s=24.0)]
    console = Console(width=80)
    with console.capture() as capture:
        console.print(
            render_status({"nodes": nodes, "services": [service], "open": [], "errors": [], "faults": []})
        )
    lines = capture.get().splitlines()
    for whole in ("192.168.65.10", "127.0.1.10", "away 24 s", "python:3.12-slim", "app_web"):
        assert any(whole in line for line in lines), whole
    assert max(map(len, lines)) <= 80


def test_the_disk_faults_of_a_run_are_named_until_they_end(tmp_path) -> None:
    entry = SimpleNamespace(is_remote=False, config=SimpleNamespace(name="node-1", directory=tmp_path))
    cluster, disks = SimpleNamespace(nodes=[entry], lost_members={}), HostDisks(tmp_path)
    disks.inject_fault(["play_data"], 600, 0.05, errno.ENOSPC)
    disks.inject_fault([], 0, 0, errno.EIO)
    disks.end_fault(disks.inject_fault([], 600, 0, errno.EIO))
    faults = faults_json(cluster, {"node-1": None})
    (row,) = fault_table_rows({"nodes": [node(1)], "sites": [], "faults": faults})
    assert row[1:3] == ("node-1", "fsync takes 50ms longer and the disk is full, in play_data")
