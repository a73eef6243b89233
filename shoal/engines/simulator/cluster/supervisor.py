"""The one process of a simulated cluster: python -m shoal.engines.simulator.cluster.supervisor NAME PIPE

Its files are those of a live cluster (shoal/cluster/record.py), and these:

    recording.jsonl     all inputs so far, and their results
    saved/NAME.jsonl    the inputs up to `shoal save NAME`
    mounted/            the versions of mounted files
    accept-changes      by touching it, the user lets replays take what is not kept there as it is now
    node-1/engine.sock  in place of docker.sock
    node-1/rpc.sock     the node's gRPC services
"""

import asyncio
import gc
import os
import signal
import sys
from contextlib import AsyncExitStack, closing
from pathlib import Path

import msgspec
from msgspec.structs import replace

from shoal.cluster.command import COMMAND_BYTES_MAX, Command, parse_supervisor_command
from shoal.cluster.locks import lock_cluster_directory
from shoal.cluster.processes import identify_process
from shoal.cluster.record import (
    RECORDING,
    RPC_SOCKET,
    SIMULATED_SOCKET,
    Cluster,
    ClusterError,
    NodeEntry,
    require_cluster,
)
from shoal.cluster.wrong_host import WrongHostHintMiddleware
from shoal.engines.simulator.cluster import grpc_services, recording
from shoal.engines.simulator.cluster.engine_sockets import SimulatedEngineApiProxy
from shoal.engines.simulator.cluster.lifecycle import (
    SAVED_MAX,
    START,
    checkpoint_names,
    checkpoint_path,
    is_automatic,
)
from shoal.engines.simulator.cluster.pacing import SimulationDriver
from shoal.node.edge.http.engine_server import HttpServer
from shoal.node.edge.sockets import unix_socket
from shoal.node.edge.telemetry.event_log import TelemetryEventLogger
from shoal.node.edge.telemetry.log_output import LogLineWriter
from shoal.node.errors import NodeError
from shoal.system.machine import durable_files


class SimulatedClusterSupervisor:
    """Serves the sockets of a simulated cluster's running nodes, and executes supervisor commands."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._recording = cluster.directory / RECORDING
        self._engines = {entry.config.name: AsyncExitStack() for entry in cluster.nodes}
        self._controls = {entry.config.name: AsyncExitStack() for entry in cluster.nodes}
        self._one_at_a_time = asyncio.Lock()
        self._stopping = asyncio.Event()

    async def run(self, ready: int) -> None:
        """Run the simulated cluster until SIGTERM, SIGINT or SIGHUP. Raises NodeError.

        The pipe ``ready`` is closed to signal that the nodes accept requests.
        """
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            asyncio.get_running_loop().add_signal_handler(number, self._stopping.set)
        lock_cluster_directory(self._cluster.directory)
        self._cluster.supervisor = identify_process(os.getpid())
        listening = unix_socket.listen(self._cluster.command_socket)
        await self._start_from_recording(self._recording)
        if START not in checkpoint_names(self._cluster):
            self._save_checkpoint(START)
        with closing(await asyncio.start_unix_server(self._handle_command_connection, sock=listening)):
            os.close(ready)
            await self._stopping.wait()
        self._driver.apply_and_record_input(recording.Mark())  # it resumes at this virtual time
        await self._stop_simulation()

    async def _start_from_recording(self, path: Path, *, is_rewind: bool = False) -> None:
        """Restore the simulated cluster by replaying the inputs saved in ``path``, and open its sockets.

        With ``is_rewind``, the restored simulation replaces the running simulation. Raises ClusterError,
        OSError.
        """
        initial, entries = recording.read(path)
        driver = SimulationDriver(
            initial, entries, self._record, is_script=False, directory=self._cluster.directory
        )
        if is_rewind:  # only now, so that the cluster goes on if the replay fails
            await self._stop_simulation()
        self._driver = driver
        self._rewrite_recording(initial)
        world = driver.simulation.world
        self._logs: dict[str, TelemetryEventLogger] = {}
        for entry in self._cluster.nodes:
            name, directory = entry.config.name, entry.config.directory
            directory.mkdir(exist_ok=True)
            entry.config = config = replace(
                world.hosts[name].config,
                cluster=self._cluster.name,
                directory=directory,
                socket=directory / SIMULATED_SOCKET,
            )
            config.log_path.unlink(missing_ok=True)
            output = LogLineWriter(config.log_path)
            self._logs[name] = TelemetryEventLogger(
                name, output, world.clock, config.log_level, config.log_format
            )
            entry.state = "dead"
            await self._update_node_sockets(entry)
        driver.after_step = self._write_logs
        self._write_logs()
        self._driving = asyncio.create_task(driver.advance_while_clients_wait())
        self._driving.add_done_callback(lambda task: None if task.cancelled() else self._stopping.set())
        self._cluster.save_record()

    def _record(self, *entries: recording.Timed) -> None:
        recording.append(self._recording, *entries)
        if any(isinstance(entry, recording.Answered | recording.Mark) for _, entry in entries):
            durable_files.sync(self._recording)

    def _rewrite_recording(self, initial: recording.InitialState) -> None:
        """Write all entries anew, in today's format. The old file stays until the new file is complete."""
        final = self._cluster.directory / RECORDING
        self._recording = final.with_suffix(".new")
        recording.create_recording_file(self._recording, initial)
        self._driver.apply_and_record_input(recording.Mark())
        self._recording = self._recording.replace(final)

    async def _stop_simulation(self) -> None:
        if not self._driving.cancel():
            self._driving.result()  # it crashed: re-raise the bug
        self._driver.hang_up()
        for sockets in (*self._engines.values(), *self._controls.values()):
            await sockets.aclose()
        self._driver.close()
        for log in self._logs.values():
            log.close()

    async def _update_node_sockets(self, entry: NodeEntry) -> None:
        """Open or close a node's sockets to match its state.

        A dead node has no sockets, and a frozen node has no gRPC socket.
        """
        config, world = entry.config, self._driver.simulation.world
        name, agent = config.name, world.hosts[config.name].agent
        if agent is None:
            await self._engines[name].aclose()
        elif entry.state == "dead":
            api = WrongHostHintMiddleware(
                self._cluster.name, name, SimulatedEngineApiProxy(self._driver, name, self._recording)
            )
            engine = HttpServer(api, config.socket_path)
            engine.is_traced = lambda: (now := world.hosts[name].agent) is not None and now.recorder.is_on
            await engine.start()
            self._engines[name].push_async_callback(engine.stop)
        if agent is not None and not world.is_frozen(name):
            server = await grpc_services.serve(
                self._driver, agent, self._logs[name], config.directory / RPC_SOCKET
            )
            self._controls[name].push_async_callback(server.stop, None)
        entry.process = None if agent is None else self._cluster.supervisor
        if agent is None:
            entry.state = "dead"
        else:
            entry.state = "paused" if world.is_frozen(name) else "ready"

    def _write_logs(self) -> None:
        simulation = self._driver.simulation
        for event in simulation.world.log.events:
            log = self._logs.get(event.node) or next(iter(self._logs.values()))  # some belong to no node
            log.emit_backdated_event(
                simulation.elapsed_virtual_seconds - event.at, event.event, dict(event.fields)
            )
        simulation.world.log.events.clear()

    # -- commands ---------------------------------------------------------------------------------

    async def _handle_command_connection(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        with closing(writer):
            try:
                command = parse_supervisor_command(await reader.read(COMMAND_BYTES_MAX))
                async with self._one_at_a_time:
                    await self._execute_command(command)
                clock = self._driver.simulation.world.clock
                writer.write(msgspec.json.encode({"now_s": clock.now(), "wall_s": clock.wall()}))
            except (ClusterError, NodeError, OSError) as error:
                writer.write(msgspec.json.encode({"error": str(error)}))

    async def _execute_command(self, command: Command) -> None:
        match command.command:
            case "wait":
                await self._driver.advance_virtual_time(command.seconds)
            case "save":
                self._driver.apply_and_record_input(recording.Mark())
                self._save_checkpoint(command.moment)
            case "rewind":
                await self._start_from_recording(
                    checkpoint_path(self._cluster, command.moment), is_rewind=True
                )
            case "kill" | "pause" | "resume" | "restart" as verb:
                entry = self._cluster.node_by_name(command.node)
                await self._controls[command.node].aclose()
                self._driver.apply_and_record_input(recording.Change(command.node, verb))
                await self._update_node_sockets(entry)
                self._cluster.save_record()
            case other:
                raise ClusterError(f'only a live cluster takes the command "{other}"')

    def _save_checkpoint(self, moment: str) -> None:
        path = checkpoint_path(self._cluster, moment)
        named = [name for name in checkpoint_names(self._cluster) if not is_automatic(name)]
        if len(named) >= SAVED_MAX and not path.exists():
            raise ClusterError(f"{SAVED_MAX} moments are saved already: use one of their names again")
        recording.read(self._recording)  # raises if the recording is full, and so lacks inputs
        if path.exists():
            recording.check_recording_format_version(path)
        path.parent.mkdir(exist_ok=True)
        durable_files.replace_file(path, self._recording.read_bytes())


def main() -> int:
    """Run the simulated cluster named on the command line, and return the exit code.

    `shoal up` must have written the cluster's file cluster.json first.
    """
    os.umask(0o077)
    os.chdir("/")
    gc.freeze()
    try:
        asyncio.run(SimulatedClusterSupervisor(require_cluster(sys.argv[1])).run(int(sys.argv[2])))
    except (ClusterError, NodeError, OSError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
