"""The process that starts and watches all other processes of a cluster: etcd, the nodes, the MQTT broker.

It creates the certificates, starts etcd, and imports the node's code meanwhile. Then it forks the nodes,
starts the broker when they are ready, and waits for commands and for children that exit. Each child that ends
by itself starts again, except a node: its death is a power failure, until `shoal restart`.

Nodes are forked after the imports, so each starts in milliseconds and they share memory. Forking is safe
because there are no threads: this process never opens a gRPC channel or keeps an event loop running.

SIGTERM stops the cluster as `shoal stop` does. After SIGINT, containers get only a second to exit.

If this process dies, the nodes keep running; `shoal down` finds them by the record or by their environment.
"""

import asyncio
import contextlib
import dataclasses
import gc
import os
import select
import selectors
import signal
import sys
import time
from functools import partial

import msgspec

from shoal.cluster.command import GRACE_S_MAX, NEW_TOPOLOGY, Command
from shoal.cluster.deletion import delete_cluster_directory
from shoal.cluster.layout import add_node_entries
from shoal.cluster.live import node_processes
from shoal.cluster.live.cluster_etcd import keep_downloaded_etcd
from shoal.cluster.live.etcd import EtcdFailed
from shoal.cluster.live.lease_expiry import DeadNodeLeaseRevoker
from shoal.cluster.live.services import ClusterServices
from shoal.cluster.live.start_queue import NodeStartQueue
from shoal.cluster.live.startup_progress import StartupProgressPipe
from shoal.cluster.live.store_stalls import StoreStallWatcher
from shoal.cluster.live.supervisor_commands import SupervisorCommandServer
from shoal.cluster.locks import lock_cluster_directory
from shoal.cluster.processes import fork, identify_process, send_signal
from shoal.cluster.record import Cluster, ClusterError, NodeEntry, load
from shoal.cluster.stored_data import has_data
from shoal.node.config import LanNeighborAddresses
from shoal.node.topology import Topology
from shoal.system.decoding import prepared
from shoal.system.linux.syscalls import pidfd_open
from shoal.system.machine import shared_heap
from shoal.system.versions.code_digest import code_digest
lazy from shoal.cluster.authority import create_credentials, sync_credentials
lazy from shoal.cluster.live.address_move import complete_move
lazy from shoal.cluster.live.last_run import end_last_run
lazy from shoal.cluster.wrong_host import WrongHostHintMiddleware
lazy from shoal.node.edge.process import SupervisorOptions, run

SIGNALS = (signal.SIGCHLD, signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
SAVE_AGAIN_S = 1.0
JOINED, READY = b"+", b"."
"""What a node writes to its pipe as it starts."""
NODES_PER_SAVE = 10
"""While nodes wait for their start, the record is saved after so many, because it grows with the cluster."""


class LiveClusterSupervisor:
    """Starts the processes of a live cluster, restarts them on request, and stops them."""

    def __init__(self, cluster: Cluster, changes: int) -> None:
        """Prepare to run a cluster. Progress is signalled to `shoal up` on the pipe ``changes``."""
        self.cluster = cluster
        self.changes = StartupProgressPipe(changes)
        self.selector = selectors.DefaultSelector()
        self.services = ClusterServices(cluster, self.selector, self._close_inherited_descriptors)
        self.store = self.services.store
        self.children: dict[int, NodeEntry] = {}
        self.leases = DeadNodeLeaseRevoker(self._close_inherited_descriptors)
        self.stalls = StoreStallWatcher(cluster)
        self.is_record_saved = True
        self.starts = NodeStartQueue()
        self.has_started = self.stopping = self.is_resuming = False
        self.stops_gracefully = not cluster.is_temporary

    # -- starting ---------------------------------------------------------------------------------

    def run(self) -> int:
        """Start all processes and supervise them until a stop command or signal. Return the exit code."""
        lock_cluster_directory(self.cluster.directory)
        self.cluster.supervisor = identify_process(os.getpid())
        gc.disable()  # imports create little garbage, and collecting it takes a tenth of the startup time
        os.umask(0o077)  # only the cluster's user can read its files
        self._listen_for_commands_and_signals()
        try:
            self.services.log_rotation.start()
            self._start_all_processes()
            self._run_event_loop()
        except (ClusterError, EtcdFailed) as error:
            print(f"the cluster cannot start: {error}", file=sys.stderr, flush=True)
            return 1
        finally:
            self._stop_all_processes()
        return 0

    def _start_all_processes(self) -> None:
        """Start the stores and the nodes, on the data that they have. Raises ClusterError, EtcdFailed."""
        cluster, is_resuming = self.cluster, has_data(self.cluster.directory)
        if cluster.tls:
            create_credentials(cluster, time.time())
        if cluster.former_blocks:
            sync_credentials(cluster)
            complete_move(cluster, self._close_inherited_descriptors)
        if self.store is not None:
            self.store.start()
            self.changes.signal_cluster_state_changed(cluster)
        elif cluster.etcd_program is None:
            keep_downloaded_etcd(cluster)
        self.services.swarm_stores.resume()
        import shoal.cluster.live.node_code  # noqa: F401 - imported once, before the nodes are forked

        if cluster.code is None:
            cluster.code = code_digest()  # while etcd starts
        sync_credentials(cluster)
        shared_heap.prepare_for_fork(len(cluster.nodes))
        self.services.fast_path.start()
        self.services.keeper_server.start()
        asyncio.run(self._wait_for_stores())
        gc.freeze()
        gc.enable()
        if is_resuming:
            end_last_run(cluster, self._close_inherited_descriptors)
        self.is_resuming = is_resuming
        self.starts.open_pipe()
        self.starts.add(cluster.nodes)
        self._fork_due_agents()
        self._save_and_announce_cluster_state()
        self.services.operator_ports.open(cluster.nodes)

    async def _wait_for_stores(self) -> None:
        await asyncio.gather(*(process.wait_ready() for process in self.services.etcd_processes))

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
        for number in SIGNALS:
            signal.signal(number, lambda *_: None)
        self.selector.register(reader, selectors.EVENT_READ, self._handle_signals)

    def _fork_due_agents(self) -> None:
        for entry in self.starts.take_due():
            self._fork_agent(entry, self.starts.all_joined)

    def _fork_agent(self, entry: NodeEntry, all_joined: int | None = None) -> None:
        """Fork the process for one node. ``all_joined`` is the pipe of the cluster's start (start_queue.py).

        The child signals that it is ready by writing to a pipe. If etcd has a quorum, the child first waits
        until it sees itself in the swarm, and in a new cluster also all other nodes.
        """
        is_new_cluster = all_joined is not None and not self.is_resuming  # else nodes may have left the swarm
        members = self.cluster.nodes if is_new_cluster else [entry]
        has_store = self.store is not None and self.store.has_quorum
        awaited = tuple(member.config.name for member in members) if has_store else ()
        wrap_api = partial(WrongHostHintMiddleware, self.cluster.name, entry.config.name)
        supervision = SupervisorOptions(
            os.getpid(),
            awaited,
            wrap_api,
            all_joined=all_joined,
            awaits_containers=all_joined is not None and self.is_resuming,
            is_durable=not self.cluster.is_temporary,
            sigterm_grace_s=GRACE_S_MAX,
            starts_broker=self.cluster.own_broker and not self.has_started,
            read_neighbors=partial(_read_neighbors, self.cluster.name, entry.config.name),
        )
        entry.config.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        (entry.config.directory / node_processes.PAUSED).unlink(missing_ok=True)
        (entry.config.directory / node_processes.CHANGED).unlink(missing_ok=True)
        reader, writer = os.pipe()
        signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)  # or the child would pass its first signals to us
        try:
            pid = fork(lambda: self._run_agent_in_child(entry, supervision, reader, writer))
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)
        os.close(writer)
        entry.process, entry.state = identify_process(pid), "starting"
        self.children[pid] = entry
        self.leases.watch_node(entry.process, entry.config)
        self.selector.register(
            reader, selectors.EVENT_READ, lambda: self._on_ready_pipe_readable(entry, pid, reader)
        )

    def _run_agent_in_child(
        self, entry: NodeEntry, supervision: SupervisorOptions, reader: int, ready: int
    ) -> int:
        """Run a node in the freshly forked child process, and return its exit code."""
        os.close(reader)
        for number in SIGNALS:
            signal.signal(number, signal.SIG_DFL)
        self._close_inherited_descriptors()
        signal.pthread_sigmask(signal.SIG_SETMASK, [signal.SIGHUP])  # until the node can add neighbors
        lock_cluster_directory(self.cluster.directory)
        output = os.open(entry.config.directory / "output.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        os.dup2(output, 1)
        os.dup2(output, 2)

        def report(step: bytes) -> None:
            with contextlib.suppress(BrokenPipeError):  # the supervisor has died
                os.write(ready, step)
            if step == READY:
                os.close(ready)

        config = msgspec.structs.replace(entry.config, neighbors=self.cluster.neighbors_of(entry.config.name))
        supervision = dataclasses.replace(supervision, report_joined=partial(report, JOINED))
        return run(config, ready=partial(report, READY), supervision=supervision)

    def _close_inherited_descriptors(self) -> None:
        """Close the supervisor's file descriptors in a forked child."""
        signal.set_wakeup_fd(-1)
        self.commands.close()
        self.services.operator_ports.close()
        self.selector.close()
        self.changes.close()
        self.starts.close_writer()

    def _on_ready_pipe_readable(self, entry: NodeEntry, pid: int, reader: int) -> None:
        """Mark a node as ready if it has written to its pipe, unless the process ``pid`` has exited.

        Once all nodes are ready, start the MQTT broker.
        """
        step = os.read(reader, 1)
        self.starts.end_turn(entry)
        has_forked = len(self.starts) > 0
        self._fork_due_agents()
        if step == JOINED:
            if has_forked and len(self.starts) % NODES_PER_SAVE == 0:
                self.is_record_saved = False
            return
        self.selector.unregister(reader)
        os.close(reader)
        self._reap_agents()
        if step == READY and entry.process is not None and entry.process.pid == pid:
            entry.state = "ready"
        self.is_record_saved = False  # the event loop saves it once for all nodes that are ready now
        if not self.has_started and all(node.state == "ready" for node in self.cluster.nodes):
            self._save_and_announce_cluster_state()
            self.has_started = True
            if self.services.broker is not None:
                self.services.broker.start()  # not earlier: it would take processor time from the nodes
                self._save_and_announce_cluster_state()

    # -- waiting ----------------------------------------------------------------------------------

    def _run_event_loop(self) -> None:
        while not self.stopping:
            if self.services.restart_children() or not self.is_record_saved:
                self._save_and_announce_cluster_state()
            timers = self.services.seconds_until_restarts + ([] if self.is_record_saved else [SAVE_AGAIN_S])
            if (look_s := self.stalls.look()) is not None:
                timers.append(look_s)
            for key, _ in self.selector.select(min(timers, default=None)):
                key.data()

    def _handle_signals(self) -> None:
        for number in os.read(self.signals, 4096):
            if number in (signal.SIGTERM, signal.SIGINT):
                self.stopping = True
            if number == signal.SIGINT:
                self.stops_gracefully = False
        self._reap_agents()
        if not self.stopping:
            self.leases.start_due_revocations()

    def _reap_agents(self) -> None:
        """Reap the node processes that have exited, and mark their nodes as dead in cluster.json."""
        ended = [pid for pid in self.children if os.waitpid(pid, os.WNOHANG)[0]]
        for pid in ended:
            entry = self.children.pop(pid)
            if entry.process is not None and entry.process.pid == pid:
                entry.process, entry.state = None, "dead"
        if ended:
            self._save_and_announce_cluster_state()

    def _save_and_announce_cluster_state(self) -> None:
        """Save cluster.json, answer the commands that have finished, and tell `shoal up` to read the file."""
        try:
            self.cluster.save_record()
            self.is_record_saved = True
        except OSError:
            if not self.has_started:
                raise
            self.is_record_saved = False  # a full disk must not stop a cluster that runs
        self.commands.answer_finished_commands()
        self.changes.signal_cluster_state_changed(self.cluster)

    def _execute_command(self, command: Command) -> str:
        """Carry out a command from the supervisor's socket. Raises ClusterError, EtcdFailed, OSError.

        Return the address of the new etcd for "start-swarm-store", and "" for all other commands.
        """
        match command.command:
            case "start-swarm-store":
                return self.services.swarm_stores.start()
            case "remove-swarm-store":
                self.services.swarm_stores.kill_and_delete_store(command.store)
            case "stop":
                self.stopping = True
            case "add-nodes":
                self._add_agents(command.nodes, command.managers)
            case "record-links":
                self._record_links()
            case "restart":
                self._restart_agent(self.cluster.node_by_name(command.node))
            case "kill" | "pause" | "resume" | "wait" | "save" | "rewind":
                raise ClusterError(f'only a simulated cluster takes the command "{command.command}"')
            case _ if self.store is None:
                raise ClusterError(f'cluster "{self.cluster.name}" has no swarm, so it has no store')
            case "lose-store-member":
                self.store.kill_member_temporarily(command.member, command.duration_s)
                self._save_and_announce_cluster_state()
            case "restore-store-members":
                self.store.restart_killed_members()
                self._save_and_announce_cluster_state()
        return ""

    def _is_command_done(self, command: Command) -> bool:
        """Return whether a supervisor command has finished.

        A command that starts nodes finishes when they are ready or have died, and any other immediately.
        """
        if command.command == "add-nodes":
            return all(entry.state != "starting" for entry in self.cluster.nodes)
        return command.command != "restart" or self.cluster.node_by_name(command.node).state != "starting"

    def _add_agents(self, nodes: int, managers: int) -> None:
        """Grow the cluster to ``nodes`` nodes, and tell the running nodes about their new neighbors."""
        cluster, count = self.cluster, len(self.cluster.nodes)
        add_node_entries(cluster, nodes, managers)
        if cluster.tls:
            create_credentials(cluster, time.time())
            sync_credentials(cluster)
        cluster.save_record()
        for entry in cluster.nodes[:count]:
            send_signal(entry.process, signal.SIGHUP)
        shared_heap.prepare_for_fork(len(cluster.nodes))
        self.starts.add(cluster.nodes[count:])
        self._fork_due_agents()
        self._save_and_announce_cluster_state()
        self.services.operator_ports.open(cluster.nodes[count:])

    def _record_links(self) -> None:
        """Put the links that the running nodes have taken into the record, from which nodes restart."""
        content = (self.cluster.directory / NEW_TOPOLOGY).read_bytes()
        topology = msgspec.json.decode(content, type=prepared(Topology))
        for entry in self.cluster.nodes:
            entry.config = msgspec.structs.replace(entry.config, topology=topology)
        self.cluster.save_record()

    def _restart_agent(self, entry: NodeEntry) -> None:
        """Stop a node's process if it is running, and fork a new process for the node."""
        if entry.process is not None:
            if left := node_processes.stop(entry, number=signal.SIGINT):
                raise ClusterError(f"{entry.config.name} does not stop (process {left[0].pid}): try again")
            self._reap_agents()
        self.leases.start_due_revocations()
        self._fork_agent(entry)
        self._save_and_announce_cluster_state()

    # -- stopping ---------------------------------------------------------------------------------

    def _stop_all_processes(self) -> None:
        """Stop the cluster's nodes first, and then etcd, the MQTT broker and the helper processes."""
        self.services.operator_ports.kill_servers()
        if self.stops_gracefully:
            node_processes.stop(*self.cluster.nodes, grace_s=GRACE_S_MAX)
        else:
            node_processes.stop(*self.cluster.nodes, number=signal.SIGINT)
        self._reap_agents()
        self.leases.kill_revoker_processes()
        self.services.stop(is_graceful=self.stops_gracefully)
        with contextlib.suppress(FileNotFoundError):
            self.cluster.command_socket.unlink()


def _read_neighbors(name: str, node: str) -> dict[str, LanNeighborAddresses]:
    cluster = load(name)
    return cluster.neighbors_of(node) if cluster else {}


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
    code = 0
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
