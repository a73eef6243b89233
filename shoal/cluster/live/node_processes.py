"""Freezes, resumes and kills a node together with the real processes of its containers.

The container processes are descendants of the node's keeper. The keeper normally exits when its socket to the
node's main process closes, but a frozen keeper cannot notice that, and must be killed too.
"""

import signal
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Literal

from shoal.cluster.live import fast_path
from shoal.cluster.processes import (
    ProcessIdentity,
    identify_process,
    is_process_alive,
    is_stopped_by_signal,
    read_process_name,
    send_signal,
    wait_for_exit,
    wait_until_processes_idle,
)
from shoal.cluster.record import NodeEntry
from shoal.node.config import WAS_PAUSED, NodeConfig
from shoal.node.edge.keeper_client.start import is_keeper_command_for_node
from shoal.node.keeper.disk import status
from shoal.system.machine import timeouts

PAUSED = "paused"
"""The marker file of a node that Shoal has frozen, which tells that apart from anybody else's SIGSTOP."""
CHANGED = "changed"
"""A file that says whether Shoal has last taken a node "down" or brought it "up". Its time says when."""
STOP_S = 5.0
SYNCS_S = timeouts.HANG_S
"""How long an injected power failure waits for the data folders to finish their pending sync calls."""


def is_node_alive_and_unfrozen(process: ProcessIdentity | None, config: NodeConfig) -> bool:
    """Return whether a node's process is alive and not frozen by Shoal. A merely slow node counts as up."""
    return is_process_alive(process) and not (
        process and is_stopped_by_signal(process) and (config.directory / PAUSED).exists()
    )


def _note_change(config: NodeConfig, state: Literal["down", "up"]) -> None:
    with suppress(OSError):  # the disk is full
        (config.directory / CHANGED).write_text(state)


def seconds_in_state(config: NodeConfig, state: Literal["down", "up"]) -> float:
    """Return how long ago Shoal has killed or frozen a node, or resumed it; 0 if that is not known."""
    path = config.directory / CHANGED
    try:
        return max(0.0, time.time() - path.stat().st_mtime) if path.read_text() == state else 0.0
    except OSError:
        return 0.0


def freeze(*nodes: NodeEntry) -> bool:
    """Freeze nodes and their containers with SIGSTOP. Return False if any of the nodes was not running."""
    for node in nodes:
        if is_process_alive(node.process):
            _note_change(node.config, "down")
        fast_path.set_node_frozen(node.config.directory.parent, node.config.underlay_address, is_frozen=True)
        with suppress(OSError):  # the disk is full
            (node.config.directory / PAUSED).touch()
    running = [node for node in nodes if send_signal(node.process, signal.SIGSTOP)]
    freeze_programs(*running)
    return len(running) == len(nodes)


def freeze_programs(*nodes: NodeEntry) -> None:
    """Send SIGSTOP to the nodes' keepers and container processes, but leave the node processes running."""
    # Look them up first: a server that outlives its clients would sync what a power failure is to lose, and
    # one that outlives its peers would react.
    keepers = [keeper.pid for keeper in _keeper_processes(*nodes)]
    stopped, new = set[int](), [*keepers, *_descendant_pids(keepers)] if keepers else []
    while new:
        for process in [identify_process(pid) for pid in new]:
            send_signal(process, signal.SIGSTOP)
        stopped.update(new)
        new = [*_descendant_pids(keepers) - stopped]  # running processes may have forked meanwhile


def resume(node: NodeEntry) -> bool:
    """Resume a frozen node with SIGCONT. Return False if the node's process no longer exists.

    The node's keeper process gets the signal too, and then resumes the node's containers.
    """
    for keeper in _keeper_processes(node):
        send_signal(keeper, signal.SIGCONT)
    return _resume_agent(node)


def _resume_agent(node: NodeEntry) -> bool:
    if (node.config.directory / PAUSED).exists():
        _note_change(node.config, "up")
    (node.config.directory / PAUSED).unlink(missing_ok=True)
    fast_path.set_node_frozen(node.config.directory.parent, node.config.underlay_address, is_frozen=False)
    send_signal(node.process, WAS_PAUSED)
    return send_signal(node.process, signal.SIGCONT)


def stop(
    *nodes: NodeEntry, number: signal.Signals = signal.SIGTERM, grace_s: float = 0.0
) -> list[ProcessIdentity]:
    """Shut nodes down with a signal, and SIGKILL them after a timeout. Return the processes that still run.

    The timeout is extended by ``grace_s``, the time that the nodes may wait for their containers.
    """
    for keeper in _keeper_processes(*nodes):
        send_signal(keeper, signal.SIGCONT)
    for node in nodes:
        _resume_agent(node)
        send_signal(node.process, number)
    running = [node.process for node in nodes if node.process is not None]
    for process in wait_for_exit(running, STOP_S + grace_s):
        send_signal(process, signal.SIGKILL)
    return wait_for_exit(running, timeouts.HANG_S)


def kill(node: NodeEntry, on_unfinished: Callable[[], None] = lambda: None) -> bool:
    """Kill a node as a power failure would, and wait for it to exit; return False if it is not running.

    The node's data folders first get time to finish pending syncs. If that times out, ``on_unfinished`` is
    called.
    """
    if is_process_alive(node.process):
        _note_change(node.config, "down")
    # A host without power sends no FIN or RST, so cut the fast path before the kernel closes its sockets.
    fast_path.set_node_frozen(node.config.directory.parent, node.config.underlay_address, is_frozen=True)
    if (
        (node.config.directory / status.RELAY_LOCK).exists()
        and freeze(node)
        and not _finish_pending_disk_syncs(node)
    ):
        on_unfinished()
    if not send_signal(node.process, signal.SIGKILL):
        return False
    keepers = list(_keeper_processes(node))
    for keeper in keepers:
        send_signal(keeper, signal.SIGKILL)
    assert node.process is not None, "it got a signal"
    wait_for_exit([node.process, *keepers], timeouts.HANG_S)
    return True


def _finish_pending_disk_syncs(node: NodeEntry) -> bool:
    """Let pending disk syncs finish on a frozen node. Return False if that times out.

    A program's sync(2) can return before the FUSE servers behind its data folders have completed the sync
    (keeper/disk/sync_relay.py). So those servers are resumed, while the rest of the node stays frozen.
    """
    serving = [
        keeper for keeper in _keeper_processes(node) if read_process_name(keeper) == status.PROCESS_NAME
    ]
    for process in serving:
        send_signal(process, signal.SIGCONT)
    return wait_until_processes_idle(serving, SYNCS_S)


def _keeper_processes(*nodes: NodeEntry) -> Iterator[ProcessIdentity]:
    for entry in Path("/proc").glob("[0-9]*"):
        try:
            arguments = (entry / "cmdline").read_bytes().decode(errors="replace").split("\0")
        except OSError:
            continue
        is_keeper = any(is_keeper_command_for_node(node.config.directory, arguments) for node in nodes)
        if is_keeper and (process := identify_process(int(entry.name))):
            yield process


def _descendant_pids(ancestors: list[int]) -> set[int]:
    """Return the PIDs of all descendants of some processes."""
    children: dict[int, list[int]] = {}
    for entry in Path("/proc").glob("[0-9]*/stat"):
        try:
            parent = int(entry.read_text().rpartition(")")[2].split()[1])
        except OSError:
            continue
        children.setdefault(parent, []).append(int(entry.parent.name))
    descendants: set[int] = set()
    waiting = [*ancestors]
    while waiting:
        new = children.get(waiting.pop(), [])
        descendants.update(new)
        waiting.extend(new)
    return descendants
