"""Revokes the leases of nodes that are dead or paused, after their TTL (node/edge/held_leases.py).

The cluster's supervisor forks a child process for each such node. It cannot call etcd itself, because forking
is unsafe once a process has opened a gRPC channel.
"""

import asyncio
import os
import signal
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import msgspec

from shoal.cluster.live import node_processes
from shoal.cluster.processes import ProcessIdentity, fork, is_process_alive
from shoal.node.config import NodeConfig
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts
lazy from shoal.kvstore.etcd import EtcdStore
lazy from shoal.kvstore.store import Store
lazy from shoal.node.edge.held_leases import FOLDER, LeaseRevocationInfo, revoke
lazy from shoal.node.edge.tls.credentials import load_node_credentials


class DeadNodeLeaseRevoker:
    """Revokes the etcd leases of nodes that have died or been paused.

    A child process is forked for each such node. The setup callback ``in_child`` runs right after the fork.
    """

    def __init__(self, in_child: Callable[[], None]) -> None:
        self._in_child = in_child
        self._nodes: dict[ProcessIdentity, NodeConfig] = {}
        self._children: dict[ProcessIdentity, int] = {}

    def watch_node(self, process: ProcessIdentity | None, config: NodeConfig) -> None:
        """Register a newly started node, so that its etcd leases are revoked if it dies or is paused."""
        if process is not None:
            self._nodes[process] = config

    def start_due_revocations(self) -> None:
        """Fork a child to revoke the leases of each dead or paused node. Call it after every SIGCHLD."""
        for process, child in list(self._children.items()):
            ended, status = os.waitpid(child, os.WNOHANG)
            if ended:
                del self._children[process]
            if status:  # another child would fail too, and etcd ends the leases by itself
                del self._nodes[process]
        for process, config in list(self._nodes.items()):
            if process in self._children or node_processes.is_node_alive_and_unfrozen(process, config):
                continue
            if notes := list((config.directory / FOLDER).glob(f"{process.pid}-*")):
                self._children[process] = fork(partial(self._revoke_leases_after_ttl, process, config, notes))
            elif not is_process_alive(process):
                del self._nodes[process]

    def kill_revoker_processes(self) -> None:
        """Kill and reap all child processes that are waiting to revoke leases."""
        for child in self._children.values():
            os.kill(child, signal.SIGKILL)
            os.waitpid(child, 0)

    def _revoke_leases_after_ttl(
        self, process: ProcessIdentity, config: NodeConfig, paths: list[Path]
    ) -> None:
        signal.set_wakeup_fd(-1)
        self._in_child()
        begun, notes = time.monotonic(), {}
        for path in paths:
            try:
                notes[path] = msgspec.json.decode(path.read_bytes(), type=prepared(LeaseRevocationInfo))
            except OSError, msgspec.DecodeError:  # the node was writing or deleting it, so no key has it
                path.unlink(missing_ok=True)
        for path, note in sorted(notes.items(), key=lambda item: item[1].ttl_s):
            while not node_processes.is_node_alive_and_unfrozen(process, config):
                if time.monotonic() >= begun + note.ttl_s:
                    asyncio.run(_revoke_lease(config, note, path))
                    break
                time.sleep(timeouts.STEP_S)


async def _revoke_lease(config: NodeConfig, note: LeaseRevocationInfo, path: Path) -> None:
    store = open_store_as_node(config, note.store)
    await revoke(store, note.lease, path)
    await store.close()


def open_store_as_node(config: NodeConfig, endpoints: tuple[str, ...]) -> Store:
    """Return a client of a store, which shows the certificate of a node. Only a forked child may use it."""
    credentials = load_node_credentials(config, time.time())
    return EtcdStore(endpoints, credentials=lambda: credentials and credentials.grpc_channel_credentials())
