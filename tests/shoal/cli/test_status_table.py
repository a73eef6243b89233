"""`shoal status` on a terminal of 80 columns."""

from typing import Any

from rich.console import Console

from shoal.cli.commands.status import render_status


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
