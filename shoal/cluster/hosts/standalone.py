"""Supervises the one node of `python -m shoal.node`, so that operators can kill and restart it.

    supervisor --+-- the node
                 '-- the server of its operator port (server.py), which gives the supervisor orders

Both are forked after the imports, and so share their memory. The supervisor has no threads, which keeps
forking safe. It ends with the node's exit code, unless an operator has ended the node: systemd and Docker
still see a crash, and restart the host.
"""

import asyncio
import gc
import os
import select
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from multiprocessing.connection import Connection, Pipe
from typing import Literal

from msgspec.structs import replace

from shoal.cluster.hosts.host import local_host
from shoal.cluster.hosts.power import HostPower
from shoal.cluster.hosts.server import serve_operators
from shoal.cluster.live import node_processes
from shoal.cluster.live.operator_ports import listen_for_operators
from shoal.cluster.log_files import NodeLogFollower
from shoal.cluster.processes import fork, identify_process
from shoal.cluster.record import ClusterError, ClusterTimedOut, NodeEntry
from shoal.cluster.supervisor_client import log_tail
from shoal.node.config import NodeConfig
from shoal.node.edge import process
from shoal.node.edge.http.join_client import certificates_after_joining
from shoal.node.edge.telemetry.log_output import STANDARD_OUTPUT
from shoal.system.linux import syscalls
from shoal.system.machine import timeouts

Order = Literal["report", "expect the end", "start"]
SIGNALS = (signal.SIGCHLD, signal.SIGTERM, signal.SIGINT)
ECHO_S = 0.25
"""The interval at which the log is copied to stdout."""


def run_host(config: NodeConfig, ready: Callable[[], None]) -> int:
    """Run a node, with a supervisor if it has an operator port. Return its exit code."""
    if not config.operator_port or certificates_after_joining(config) is None:
        return process.run(config, ready=ready)
    return HostSupervisor(config, ready).run()


class HostSupervisor:
    """Forks a node and its server, and forks the node again at the server's order."""

    def __init__(self, config: NodeConfig, ready: Callable[[], None]) -> None:
        self._echo: NodeLogFollower | None = None
        if config.log_path == STANDARD_OUTPUT:  # operators can only read a file
            config = replace(config, log_file=None)
            self._echo = NodeLogFollower(config)
            self._echo.read_new_lines()
        self._entry, self._ready = NodeEntry(config=config), ready
        self._orders, self._servers_end = Pipe()
        self._signals, self._signals_writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._readiness, self._readiness_writer = os.pipe()
        self._node = self._server = 0
        self._is_end_expected = False

    def run(self) -> int:
        """Supervise until a signal comes or the node ends by itself, and return the node's exit code."""
        os.umask(0o077)
        signal.set_wakeup_fd(self._signals_writer, warn_on_full_buffer=False)
        for number in SIGNALS:
            signal.signal(number, lambda *_: None)
        gc.freeze()  # keeps imported objects shared after fork: the collector never writes to them
        self._fork_node()
        code = None
        while code is None:
            awaited = [self._signals, self._readiness, self._orders.fileno()]
            readable, _, _ = select.select(awaited, [], [], ECHO_S if self._echo else None)
            if self._readiness in readable:
                self._on_node_ready()
            if self._signals in readable and set(os.read(self._signals, 4096)) - {signal.SIGCHLD}:
                code = self._stop_node()
            elif (code := self._reap_children()) is None and self._orders.fileno() in readable:
                self._obey(self._orders.recv())
            if self._echo and (lines := self._echo.read_new_lines()):
                print(*lines, sep="\n", flush=True)
        return code

    def _fork(self, work: Callable[[], int | None]) -> int:
        def in_child() -> int | None:
            syscalls.set_parent_death_signal()
            signal.set_wakeup_fd(-1)
            for number in SIGNALS:
                signal.signal(number, signal.SIG_DFL)
            return work()

        return fork(in_child)

    def _fork_node(self) -> None:
        def report_ready() -> None:
            os.write(self._readiness_writer, b".")

        self._node = self._fork(partial(process.run, self._entry.config, ready=report_ready))
        self._entry.process, self._entry.state = identify_process(self._node), "starting"

    def _on_node_ready(self) -> None:
        os.read(self._readiness, 1)
        config, self._entry.state = self._entry.config, "ready"
        self._is_end_expected = False  # only now: after a restart that fails, the operator can try again
        (config.directory / node_processes.PAUSED).unlink(missing_ok=True)
        # Not earlier: a node that joins with a token gets its certificate during its start.
        if not self._server and (listening := listen_for_operators(config)) is not None:
            config = replace(config, certificates=certificates_after_joining(config))
            with listening:
                self._server = self._fork(partial(_serve, listening, config, self._servers_end))
        self._ready()

    def _obey(self, order: Order) -> None:
        if order == "expect the end":
            self._is_end_expected = True
        elif order == "start" and not self._node:
            self._fork_node()
        self._orders.send(self._entry)

    def _reap_children(self) -> int | None:
        """Return an exit code if a child has ended unexpectedly."""
        if self._server and os.waitpid(self._server, os.WNOHANG)[0]:
            print(
                f"host {self._entry.config.name} ends: the server of its operator port has died",
                file=sys.stderr,
            )
            self._stop_node()
            return 1
        if self._node and (ended := os.waitpid(self._node, os.WNOHANG))[0]:
            self._node, self._entry.process, self._entry.state = 0, None, "dead"
            if not self._is_end_expected:
                return _exit_code(ended[1])
        return None

    def _stop_node(self) -> int:
        node_processes.stop(self._entry)
        return _exit_code(os.waitpid(self._node, 0)[1]) if self._node else 0


def _exit_code(wait_status: int) -> int:
    code = os.waitstatus_to_exitcode(wait_status)
    return code if code >= 0 else 128 - code


class _SupervisorClient:
    """Gives the supervisor orders, from the threads of the server."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._ordering, self._restarting = threading.Lock(), threading.Lock()

    def order(self, order: Order) -> NodeEntry:
        """Give an order, and return the node's entry afterwards."""
        with self._ordering:
            self._connection.send(order)
            entry: NodeEntry = self._connection.recv()
            return entry

    def before_kill(self) -> None:
        """Keep the supervisor running when the node ends."""
        with self._restarting:
            self.order("expect the end")

    def restart(self) -> None:
        """Stop the node if it runs, start it, and wait until it is ready. Raises ClusterError."""
        with self._restarting:
            node_processes.stop(self.order("expect the end"))
            self._wait_for_state("dead")
            self.order("start")
            if (entry := self._wait_for_state("ready", "dead")).state == "dead":
                raise ClusterError(f"{entry.config.name} did not start: {log_tail(entry.config.log_path)}")

    def _wait_for_state(self, *states: str) -> NodeEntry:
        deadline = timeouts.Deadline()
        while (entry := self.order("report")).state not in states:
            if deadline.is_over():
                raise ClusterTimedOut(f"{entry.config.name} has not restarted in time: {timeouts.REMEDY}")
            time.sleep(timeouts.STEP_S / 5)
        return entry


def _serve(listening: socket.socket, config: NodeConfig, connection: Connection) -> None:
    for number in (
        signal.SIGTERM,
        signal.SIGINT,
    ):  # they can reach all processes; the supervisor ends this one
        signal.signal(number, signal.SIG_IGN)
    supervisor = _SupervisorClient(connection)
    power = HostPower(partial(supervisor.order, "report"), supervisor.restart, supervisor.before_kill)
    asyncio.run(serve_operators({listening: partial(local_host, config, power)}))
