"""Each timeout follows SHOAL_TIMEOUT_FACTOR, or is listed here with the reason why it does not.

This finds the constants that reach a waiting call or a deadline of the standard library directly.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
WAITS = re.compile(
    r"asyncio\.(timeout|wait_for)|select\.select|signal\.(alarm|setitimer)|.*\.(settimeout|ClientTimeout|wait)"
    r"|socket\.create_connection"
)
DURATION = re.compile(r"\b[A-Z_]+_(?:S|MS|SECONDS)(?:_MAX)?\b|^[1-9][\d.]*$|^0\.\d*[1-9]$")
INTERVAL = re.compile(r"(\w+_)?(INTERVAL|POLL|STEP|LOOK|RETRY|IDLE)_S")
"""Nothing fails at the end of such a time."""
FIXED = {
    "it imitates Docker, a program or a network": (
        "node/programs/",
        "node/networks/name_server.py FORWARD_S",
        "node/internet/gateway.py CONNECT_S",
        "shoal/course/maelstrom/containers/carrier.py",
    ),
    "it is part of an experiment": (
        "shoal/trial/procedures/outages.py HANG_S",
        "shoal/runs/sequence.py COMMAND_S",
        "shoal/runs/ready_clients/connection.py GRACE_S",
        "shoal/databases/drivers/zookeeper.py SESSION_S",
    ),
    "the work goes on after it": (
        "kvstore/etcd_watch.py QUIET_S",
        "kvstore/group_commit.py WAIT_S_MAX",
        "node/chaos/cut_peers.py WAIT_MIN_S",
        "node/edge/fast_path/client.py BLOCK_S",
        "node/edge/fast_path/delays/process.py CLOSING_S",
        "node/edge/http/hijack.py LINGER_S",
        "node/edge/real_machine/stack.py BLOCK_S",
        "node/keeper/relay_tap.py BATCH_S",
        "node/state/store_cache.py COMPARE_AFTER_S",
        "node/state/store_cache.py PACE_S",
        "node/swarm/roll_call.py REPEAT_S",
        "shoal/cluster/capture/live.py ROUND_S",
        "shoal/cluster/folder_sync/server.py REST_S",
        "shoal/cluster/hosts/standalone.py ECHO_S",
        "shoal/engines/live/interrupts.py INSIST_S",
        "shoal/course/teacher/grading_processes.py STOP_S",
        "shoal/course/script/in_guest.py END_OF_INPUT_S",
        "shoal/engines/search/pools/process_pool.py PROGRESS_S",
        "shoal/engines/simulator/shim/threads/scheduler.py TICK_S",
        "shoal/engines/sweep/points.py VALIDATION_S",
        "shoal/runs/workload/warm_up.py WAIT_FOR_OTHERS_S",
        "shoal/web/server.py 0.1",
        "shoal/web/terminals.py KEY_S",
    ),
    "the kernel answers at once": ("node/edge/sockets/unix_socket.py 1.0",),
}
"""Folders, files or single constants, by the reason why they are fixed."""


def _durations(node: ast.AST) -> Iterator[ast.expr]:
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Add):
        if ast.unparse(node.left).endswith(("monotonic()", "loop.time()")):
            yield node.right
    elif isinstance(node, ast.Call) and not (name := ast.unparse(node.func)).startswith("timeouts."):
        is_wait = WAITS.fullmatch(name)
        yield from node.args[-1:] if is_wait else ()
        yield from (each.value for each in node.keywords if is_wait or (each.arg or "").endswith("timeout"))


def fixed_timeouts(source: str) -> set[str]:
    """Return the constants of a module that limit a wait without the factor."""
    texts = (ast.unparse(each) for node in ast.walk(ast.parse(source)) for each in _durations(node))
    names = {name for text in texts if "timeout_scale_factor" not in text for name in DURATION.findall(text)}
    return {name for name in names if not INTERVAL.fullmatch(name)}


@pytest.mark.parametrize(
    "line", ["link.settimeout({})", "run(x, timeout={})", "asyncio.wait_for(x, {})", "time.monotonic() + {}"]
)
def test_a_fixed_timeout_is_found(line: str) -> None:
    assert fixed_timeouts(line.format("START_S")) == {"START_S"}
    assert fixed_timeouts(line.format("60")) == {"60"}
    assert not fixed_timeouts(line.format("START_S * timeouts.timeout_scale_factor()"))


@pytest.mark.slow
def test_own_timeouts_follow_the_factor() -> None:
    found = {
        f"{file.relative_to(ROOT)} {name}"
        for folder in ("shoal", "node", "kvstore")
        for file in (ROOT / folder).rglob("*.py")
        for name in fixed_timeouts(file.read_text())
    }
    listed = tuple(place for places in FIXED.values() for place in places)
    new = sorted(place for place in found if not place.startswith(listed))
    assert not new, f"use shoal.system.machine.timeouts, or add to FIXED: {', '.join(new)}"
    assert not [place for place in listed if not any(each.startswith(place) for each in found)]
