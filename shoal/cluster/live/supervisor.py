"""The process that starts and watches all other processes of a cluster: etcd, the nodes, the MQTT broker.

It creates the certificates, starts etcd, and imports the node's code meanwhile. Then it forks the nodes,
starts the broker when they are ready, and waits for commands and for children that exit.

Nodes are forked after the imports, so each starts in milliseconds and they share memory. Forking is safe
because there are no threads: this process never opens a gRPC channel or keeps an event loop running.

If this process dies, the nodes keep running; `shoal down` finds them by the record or by their environment.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import select
import selectors
import signal
import sys
import time
from functools import partial
from typing import TYPE_CHECKING

from shoal.cluster.command import Command
from shoal.cluster.deletion import delete_cluster_directory
from shoal.cluster.live import fast_path, node_processes
from shoal.cluster.live.broker import BrokerProcess
from shoal.cluster.live.etcd import EtcdFailed
from shoal.cluster.live.lease_expiry import DeadNodeLeaseRevoker
from shoal.cluster.live.operator_ports import OperatorPorts
from shoal.cluster.live.store_members import EtcdMemberSupervisor
from shoal.cluster.live.supervisor_commands import SupervisorCommandServer
from shoal.cluster.live.swarm_stores import PerSwarmEtcdSupervisor
from shoal.cluster.log_files import start_log_rotation
from shoal.cluster.ownership import lock_cluster_directory
from shoal.cluster.processes import fork, identify_process, send_signal
from shoal.cluster.record import Cluster, ClusterError, NodeEntry, load
from shoal.linux.syscalls import pidfd_open
from shoal.versions.code_digest import code_digest

if TYPE_CHECKING:
    from shoal.node.edge.process import SupervisorOptions


class StartupProgressPipe:
    """A pipe through which a cluster's supervisor tells the waiting `shoal up` to reread cluster.json.

    It is used only during startup, and is closed once all nodes are ready.
    """

    def __init__(self, descriptor: int) -> None:
        self._descriptor: int | None = descriptor

    def signal_cluster_state_changed(self, cluster: Cluster) -> None:
        """Notify `shoal up` that cluster.json has changed, and close the pipe if all nodes are ready."""
        if self._descriptor is not None:
            with contextlib.suppress(OSError):  # `shoal up` has exited
                os.write(self._descriptor, b".")
            if all(entry.state == "ready" for entry in cluster.nodes):
                self.close()

    def close(self) -> None:
        """Close this process's end of the pipe that reports startup progress to `shoal up`.

        Forked children must call this too, because `shoal up` sees EOF only when every copy is closed.
        """
        if self._descriptor is not None:
            os.close(self._descriptor)
            self._descriptor = None


class LiveClusterSupervisor:
    """Starts the processes of a live cluster, restarts them on request, and stops them."""

    def __init__(self, cluster: Cluster, changes: int) -> None:
        """Prepare to run a cluster. Progress is signalled to `shoal up` on the pipe ``changes``."""
        self.cluster = cluster
        self.changes = StartupProgressPipe(changes)
        self.store = EtcdMemberSupervisor(cluster) if cluster.swarm else None
        self.swarm_stores = PerSwarmEtcdSupervisor(cluster)
        self.broker = BrokerProcess(cluster) if cluster.own_broker else None
        self.selector = selectors.DefaultSelector()
        self.operator_ports = OperatorPorts(cluster, self.selector)
        self.children: dict[int, NodeEntry] = {}
        self.leases = DeadNodeLeaseRevoker(self._close_inherited_descriptors)
        self.stopping = False

    # -- starting ---------------------------------------------------------------------------------

    def run(self) -> int:
        """Start all processes and supervise them until a stop command or signal. Return the exit code."""
        lock_cluster_directory(self.cluster.directory)
        self.cluster.supervisor = identify_process(os.getpid())
        gc.disable()  # imports create little garbage, and collecting it takes a tenth of the startup time
        self.log_rotation = start_log_rotation(self.cluster.directory, self.changes.close)
        os.umask(0o077)  # only the cluster's user can read its files
        self._listen_for_commands_and_signals()
        try:
            if self.cluster.tls:
                from shoal.cluster.authority import create_credentials

                create_credentials(self.cluster, time.time())
            if self.store is not None:
                self.store.start()
                self.changes.signal_cluster_state_changed(self.cluster)
            import shoal.node.edge.process  # noqa: F401 - imported once, before the nodes are forked

            if self.cluster.code is None:
                self.cluster.code = code_digest()  # while etcd starts
            self.cluster.fast_path_process = identify_process(
                fast_path.start_fast_path_process(self.cluster.directory, self._close_inherited_descriptors)
            )

            if self.store is not None:
                asyncio.run(self.store.wait_ready())
            gc.freeze()  # keeps imported objects shared after fork: the collector never writes to them
            gc.enable()
            for entry in self.cluster.nodes:
                self._fork_agent(entry, self.cluster.nodes)
            self._save_and_announce_cluster_state()
            self.operator_ports.open()
            self._run_event_loop()
        except (ClusterError, EtcdFailed) as error:
            print(f"the cluster cannot start: {error}", file=sys.stderr, flush=True)
            return 1
        finally:
            self._stop_all_processes()
        return 0

    def _listen_for_commands_and_signals(self) -> None:
        """Open the command socket, and route signals to the selector through a wakeup pipe."""
        self.commands = SupervisorCommandServer(
            self.cluster.command_socket, self.selector, self._execute_command, self._is_command_done
        )
        reader, writer = os.pipe()
        os.set_blocking(reader, False)
        os.set_blocking(writer, False)
        self.signals = reader
        signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
        for number in (signal.SIGCHLD, signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(number, lambda *_: None)
        self.selector.register(reader, selectors.EVENT_READ, self._handle_signals)

    def _fork_agent(self, entry: NodeEntry, members: list[NodeEntry]) -> None:
        """Fork the process for one node.

        The child signals that it is ready by closing a pipe. If etcd has a quorum, the child first waits
        until it sees all of ``members`` in the swarm.
        """
        from shoal.cluster.wrong_host import WrongHostHintMiddleware
        from shoal.node.edge.process import SupervisorOptions

        has_store = self.store is not None and self.store.has_quorum
        awaited = tuple(member.config.name for member in members) if has_store else ()
        wrap_api = partial(WrongHostHintMiddleware, self.cluster.name, entry.config.name)
        supervision = SupervisorOptions(os.getpid(), awaited, wrap_api)
        entry.config.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        (entry.config.directory / node_processes.PAUSED).unlink(missing_ok=True)
        reader, writer = os.pipe()
        pid = fork(lambda: self._run_agent_in_child(entry, supervision, reader, writer))
        os.close(writer)
        entry.process, entry.state = identify_process(pid), "starting"
        self.children[pid] = entry
        self.leases.watch_node(entry.process, entry.config)
        self.selector.register(
            reader, selectors.EVENT_READ, lambda: self._on_ready_pipe_closed(entry, pid, reader)
        )

    def _run_agent_in_child(
        self, entry: NodeEntry, supervision: SupervisorOptions, reader: int, ready: int
    ) -> int:
        """Run a node in the freshly forked child process, and return its exit code."""
        from shoal.node.edge.process import run

        os.close(reader)
        signal.set_wakeup_fd(-1)
        for number in (signal.SIGCHLD, signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(number, signal.SIG_DFL)
        self._close_inherited_descriptors()
        lock_cluster_directory(self.cluster.directory)
        output = os.open(entry.config.directory / "output.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        os.dup2(output, 1)
        os.dup2(output, 2)
        return run(entry.config, ready=lambda: os.close(ready), supervision=supervision)

    def _close_inherited_descriptors(self) -> None:
        """Close the supervisor's file descriptors in a forked child."""
        self.commands.close()
        self.operator_ports.close()
        self.selector.close()
        self.changes.close()

    def _on_ready_pipe_closed(self, entry: NodeEntry, pid: int, reader: int) -> None:
        """Mark a node as ready when it closes its readiness pipe, unless the process ``pid`` has exited.

        Once all nodes are ready, start the MQTT broker.
        """
        self.selector.unregister(reader)
        os.close(reader)
        self._reap_agents()
        if entry.process is not None and entry.process.pid == pid:
            entry.state = "ready"
        self._save_and_announce_cluster_state()
        if self.broker is not None and all(node.state == "ready" for node in self.cluster.nodes):
            self.broker.start()  # not earlier: it would take processor time from the nodes

    # -- waiting ----------------------------------------------------------------------------------

    def _run_event_loop(self) -> None:
        while not self.stopping:
            for key, _ in self.selector.select(
                self.store.seconds_until_restart if self.store is not None else None
            ):
                key.data()
            if self.store is not None and self.store.seconds_until_restart == 0.0:
                self.store.restart_due_members()

    def _handle_signals(self) -> None:
        for number in os.read(self.signals, 4096):
            if number in (signal.SIGTERM, signal.SIGINT):
                self.stopping = True
        self._reap_agents()
        if not self.stopping:
            self.leases.start_due_revocations()
        if self.broker is not None and not self.stopping:
            self.broker.restart_if_killed()

    def _reap_agents(self) -> None:
        """Reap the node processes that have exited, and mark their nodes as dead in cluster.json."""
        for pid, entry in list(self.children.items()):
            ended, _ = os.waitpid(pid, os.WNOHANG)
            if ended:
                del self.children[pid]
                if entry.process is not None and entry.process.pid == pid:
                    entry.process, entry.state = None, "dead"
                self._save_and_announce_cluster_state()

    def _save_and_announce_cluster_state(self) -> None:
        """Save cluster.json, answer the commands that have finished, and tell `shoal up` to read the file."""
        self.cluster.save_record()
        self.commands.answer_finished_commands()
        self.changes.signal_cluster_state_changed(self.cluster)

    def _execute_command(self, command: Command) -> str:
        """Carry out a command from the supervisor's socket. Raises ClusterError, EtcdFailed, OSError.

        Return the address of the new etcd for "start-swarm-store", and "" for all other commands.
        """
        match command.command:
            case "start-swarm-store":
                return self.swarm_stores.start()
            case "remove-swarm-store":
                self.swarm_stores.kill_and_delete_store(command.store)
            case "stop":
                self.stopping = True
            case "restart":
                self._restart_agent(self.cluster.node_by_name(command.node))
            case "kill" | "pause" | "resume" | "wait" | "save" | "rewind":
                raise ClusterError(f'only a simulated cluster takes the command "{command.command}"')
            case _ if self.store is None:
                raise ClusterError(f'cluster "{self.cluster.name}" has no swarm, so it has no store')
            case "lose-store-member":
                self.store.kill_member_temporarily(command.member, command.duration_s)
            case "restore-store-members":
                self.store.restart_killed_members()
        return ""

    def _is_command_done(self, command: Command) -> bool:
        """Return whether a supervisor command has finished.

        A "restart" finishes when the node is ready or has died. All other commands finish immediately.
        """
        return command.command != "restart" or self.cluster.node_by_name(command.node).state != "starting"

    def _restart_agent(self, entry: NodeEntry) -> None:
        """Stop a node's process if it is running, and fork a new process for the node."""
        if entry.process is not None:
            if left := node_processes.stop(entry):
                raise ClusterError(f"{entry.config.name} does not stop (process {left[0].pid}): try again")
            self._reap_agents()
        self.leases.start_due_revocations()
        self._fork_agent(entry, [entry])
        self._save_and_announce_cluster_state()

    # -- stopping ---------------------------------------------------------------------------------

    def _stop_all_processes(self) -> None:
        """Stop the cluster's nodes first, and then etcd, the MQTT broker and the helper processes."""
        self.operator_ports.kill_server()
        node_processes.stop(*self.cluster.nodes)
        self._reap_agents()
        self.leases.kill_revoker_processes()
        if self.store is not None:
            self.store.kill_all()
        self.swarm_stores.kill_all()
        if self.broker is not None:
            self.broker.kill()
        send_signal(self.cluster.fast_path_process, signal.SIGKILL)
        os.kill(self.log_rotation, signal.SIGKILL)
        os.waitpid(self.log_rotation, 0)
        with contextlib.suppress(FileNotFoundError):
            self.cluster.command_socket.unlink()


def main() -> int:
    """Run the supervisor: python -m shoal.cluster.live.supervisor NAME PIPE [OWNER]

    NAME is the cluster, and PIPE the descriptor for signalling progress. OWNER is the PID of the process that
    started a temporary cluster; when that process exits, the cluster stops and deletes its files.
    """
    cluster = load(sys.argv[1])
    if cluster is None:
        print(f'there is no record of cluster "{sys.argv[1]}"', file=sys.stderr)
        return 1
    os.chdir("/")
    supervisor = LiveClusterSupervisor(cluster, int(sys.argv[2]))
    if not sys.argv[3:]:
        return supervisor.run()
    code, cluster.code = 0, ""
    try:
        owner = pidfd_open(int(sys.argv[3]))
    except ProcessLookupError:
        pass
    else:
        supervisor.selector.register(owner, selectors.EVENT_READ, lambda: signal.raise_signal(signal.SIGTERM))
        code = supervisor.run()
        if not select.select([owner], [], [], 0)[0]:
            return code  # the owner may want to read the logs
    delete_cluster_directory(cluster.directory)
    return code


if __name__ == "__main__":
    sys.exit(main())
