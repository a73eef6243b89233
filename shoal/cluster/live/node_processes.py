"""Freezes, resumes and kills a node with all real programs of its containers.

    agent <--socket--> keeper
                         |--- program of a container --- its children
                         '--- program of another one

The keeper ends by itself when its agent has ended. While it is frozen it cannot notice that.
"""

from __future__ import annotations

import signal
from collections.abc import Iterator
from pathlib import Path

from shoal.cluster.live import fast_path
from shoal.cluster.processes import ProcessIdentity, identify, send_signal, wait_gone
from shoal.cluster.record import NodeEntry
from shoal.node.edge.keeper_client.start import is_keeper_of

GONE_S = 5.0
"""How long killed processes may take to end."""


def freeze(node: NodeEntry) -> bool:
    """Stop all processes of a node, as SIGSTOP does; return False if the node does not run."""
    fast_path.set_frozen(node.config.directory.parent, node.config.underlay_address, is_frozen=True)
    if not send_signal(node.process, signal.SIGSTOP):
        return False
    freeze_programs(node)
    return True


def freeze_programs(node: NodeEntry) -> None:
    """Stop the real programs of a node and their keeper, but not its agent. ``resume`` undoes it."""
    for keeper in _keepers(node):
        send_signal(keeper, signal.SIGSTOP)
        stopped: set[int] = set()
        while new := _descendants(keeper.pid) - stopped:  # those that still run may have new children
            for process in new:
                send_signal(identify(process), signal.SIGSTOP)
            stopped |= new


def resume(node: NodeEntry) -> bool:
    """Let a frozen node go on; return False if it does not run. Its keeper resumes the programs."""
    for keeper in _keepers(node):
        send_signal(keeper, signal.SIGCONT)
    fast_path.set_frozen(node.config.directory.parent, node.config.underlay_address, is_frozen=False)
    return send_signal(node.process, signal.SIGCONT)


def kill(node: NodeEntry) -> bool:
    """Kill a node, as a power failure does, and wait for its end; return False if it does not run."""
    # A host without power says no goodbye: the kernel must not close the connections of its containers.
    fast_path.set_frozen(node.config.directory.parent, node.config.underlay_address, is_frozen=True)
    if not send_signal(node.process, signal.SIGKILL):
        return False
    keepers = list(_keepers(node))
    for keeper in keepers:
        send_signal(keeper, signal.SIGKILL)
    assert node.process is not None, "it got a signal"
    wait_gone([node.process, *keepers], GONE_S)
    return True


def _keepers(node: NodeEntry) -> Iterator[ProcessIdentity]:
    for entry in Path("/proc").glob("[0-9]*"):
        try:
            arguments = (entry / "cmdline").read_bytes().decode(errors="replace").split("\0")
        except OSError:
            continue
        if is_keeper_of(node.config.directory, arguments) and (process := identify(int(entry.name))):
            yield process


def _descendants(ancestor: int) -> set[int]:
    """All processes that a process has started, and those that they have started."""
    children: dict[int, list[int]] = {}
    for entry in Path("/proc").glob("[0-9]*/stat"):
        try:
            parent = int(entry.read_text().rpartition(")")[2].split()[1])
        except OSError:
            continue
        children.setdefault(parent, []).append(int(entry.parent.name))
    found: set[int] = set()
    waiting = [ancestor]
    while waiting:
        new = children.get(waiting.pop(), [])
        found.update(new)
        waiting.extend(new)
    return found
