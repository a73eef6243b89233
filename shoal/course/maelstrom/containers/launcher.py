"""Starts the program of each Maelstrom node in its own container on a live cluster.

Containers are placed on the cluster's hosts round-robin. In each, a sidecar (carrier.py) relays the program's
stdin and stdout over the network. Client requests enter through an extra container named "clients". Messages
between nodes travel directly; Shoal gets copies of them, and stderr, over a Unix socket.
"""

import itertools
import re
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

from shoal.cluster.record import ClusterError, require_live_cluster
from shoal.course.maelstrom.containers import carrier
from shoal.course.maelstrom.containers.channel import SidecarControlSocket
from shoal.course.maelstrom.containers.container import (
    CARRIER_AT,
    NETWORK,
    CancellationSafeDockerClient,
    Container,
)
from shoal.course.maelstrom.containers.packet_faults import PacketFaultInjector
from shoal.course.maelstrom.programs.choose import ProgramInvocation
from shoal.course.maelstrom.programs.launcher import (
    LineSplitter,
    OutputHandler,
    ProgramStartSpec,
    RunningNodeProgram,
    StartTimedOut,
    describe_exit,
)
from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.container_body import FILES_AT
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.model.gaps import Gap, GapLog
from shoal.system.advice.suggestions import suggested_command

START_S = 60.0
"""How long a container may take to start."""
EXIT_CODE = re.compile(r"-?\d{1,4}")


def command_in_container(choice: ProgramInvocation) -> tuple[str, ...]:
    """Return the command that runs the program in a container, where its folder is mounted at /app."""
    program, *arguments = choice.command
    inside = f"{FILES_AT}/{Path(program).resolve().name}"
    if choice.language == "python":
        return ("python", inside, *arguments)
    return (*choice.interpreter_command, inside, *arguments)


def running_hosts_of_cluster(cluster: str) -> tuple[str, ...]:
    """Return the hosts that can run containers. Raises ClusterError."""
    found = require_live_cluster(cluster, "real containers")
    if found.is_remote:
        raise ClusterError(
            f'cluster "{cluster}" runs on other machines, which cannot mount the sockets of this run: '
            "start a cluster here, and choose it with --name"
        )
    hosts = tuple(entry.config.name for entry in found.nodes if entry.is_alive and not entry.is_paused)
    if not hosts:
        raise ClusterError(f'no host of cluster "{cluster}" is running')
    return hosts


class ContainerProgram:
    """A Maelstrom node's program, running in a container. A new instance is created for each start."""

    def __init__(
        self,
        container: Container,
        folder: Path,
        clients: SidecarControlSocket,
        output: OutputHandler,
        gaps: GapLog,
    ) -> None:
        self._gaps = gaps
        self._container = container
        self._clients = clients
        self._output = output
        self._lines = LineSplitter(output.on_stdout_line, self._report_exit)
        self.channel = SidecarControlSocket(folder, self._on_sidecar_message)

    def write_stdin(self, line: bytes) -> None:
        """Send a line to the program's stdin over the network, by way of the clients' container."""
        self._clients.write(line)

    async def pause(self) -> None:
        """Pause the container. Raises ClusterError."""
        await self._container.change_state("pause")

    async def resume(self) -> None:
        """Unpause the container. Raises ClusterError."""
        await self._container.change_state("unpause")

    async def kill(self) -> None:
        self.channel.close()
        await self._container.kill()

    def _on_sidecar_message(self, kind: bytes, content: bytes) -> None:
        if kind == carrier.LINE:
            self._lines.feed(content)
        elif kind == carrier.ERRORS:
            self._output.on_stderr(content)
        elif EXIT_CODE.fullmatch(code := content.decode(errors="replace")):
            self._report_exit(describe_exit(int(code)))
        else:
            what = f"a container on {self._container.host} was ended from outside the run"
            self._gaps.record(Gap("trouble", what, "run it again, and use --nemesis crash to kill nodes"))
            self._report_exit("was ended, with its container")

    def _report_exit(self, how: str) -> None:
        self.channel.close()
        self._output.on_exit(how)


class ContainerLauncher:
    """Starts the program of each Maelstrom node in its own container.

    Call ``start_network_and_client_container`` before ``start``.
    """

    def __init__(
        self,
        testbed: LiveTestbed,
        cluster: str,
        hosts: Mapping[str, str],
        choice: ProgramInvocation,
        root: Path,
    ) -> None:
        """Prepare a container for each Maelstrom node, and one named "clients", without creating them yet.

        ``hosts`` maps each of these names to its Docker host. ``root`` is an empty folder for working files.
        """
        self.command = command_in_container(choice)
        self.testbed = testbed
        self._requests = CancellationSafeDockerClient(testbed)
        self._cluster = cluster
        self._files = str(Path(choice.command[0]).resolve().parent)
        self._root = root
        self._nodes = [name for name in hosts if name != carrier.CLIENTS]
        self.faults = PacketFaultInjector(testbed, {node: hosts[node] for node in self._nodes})
        self._containers = {name: Container(self._requests, host, name) for name, host in hosts.items()}
        self._created: set[str] = set()
        self._clients = SidecarControlSocket(root / carrier.CLIENTS, self._on_message_for_clients)
        self._channels = [self._clients]
        self._outputs: dict[str, OutputHandler] = {}

    async def start_network_and_client_container(self) -> None:
        """Create the network, and start the container of the clients. Raises ClusterError."""
        hosts = dict.fromkeys(container.host for container in self._containers.values())
        network = {"Name": NETWORK, "Driver": "overlay", "Attachable": True}
        try:
            await api.send(self._requests, next(iter(hosts)), api.networks.create(network))
        except EngineApiError as error:
            raise ClusterError(
                f"the nodes get no network: {error}. Wait for the end of the run that "
                "uses it. If there is none, remove the containers n0, n1 ... and then this network"
            ) from None
        for host in hosts:
            await self._requests.wait_for_network(host)
        await self._start_container(carrier.CLIENTS, self._clients, ())

    async def start(self, start: ProgramStartSpec, output: OutputHandler) -> RunningNodeProgram:
        """Start a node's container, creating it the first time. Raises StartError, ClusterError."""
        container = self._containers[start.name]
        program = ContainerProgram(
            container, self._root / start.name, self._clients, output, self.testbed.gaps()
        )
        self._outputs[start.name] = output
        self._channels.append(program.channel)
        await self._start_container(start.name, program.channel, start.command)
        return program

    async def close_control_sockets(self) -> None:
        """Close the sockets to the containers' sidecars, and wait for pending Engine API requests.

        This does not remove the containers; the testbed does that during its own cleanup.
        """
        for channel in self._channels:
            channel.close()
        await self._requests.wait_for_pending_requests()

    async def _start_container(
        self, name: str, channel: SidecarControlSocket, command: Sequence[str]
    ) -> None:
        await channel.prepare_and_listen()
        container = self._containers[name]
        if name not in self._created:
            words = ("python", f"{CARRIER_AT}/carrier.py", name, ",".join(self._nodes), *command)
            await container.create(self._files, self._root / name, words)
            self._created.add(name)
        await container.change_state("start")
        try:
            await channel.wait_until_started(START_S)
        except TimeoutError:
            raise StartTimedOut(
                f"container {name} does not reach container {carrier.CLIENTS} in time: "
                f'if there is a fault, "{suggested_command("chaos heal", self._cluster)}" ends it'
            ) from None

    def _on_message_for_clients(self, kind: bytes, content: bytes) -> None:
        """Handle a message that a node has sent to a client over the container network.

        The message is passed to the node's output handler, as if it had been read from the program's stdout.
        """
        sender, _, line = content.partition(b" ")
        if kind == carrier.LINE and (output := self._outputs.get(sender.decode())):
            output.on_stdout_line(line.removesuffix(b"\n"))


@asynccontextmanager
async def open_container_launcher(
    cluster: str, nodes: Sequence[str], choice: ProgramInvocation, root: Path
) -> AsyncIterator[ContainerLauncher]:
    """Yield a launcher for these nodes on a live cluster, and remove their containers on exit.

    Raises ClusterError.
    """
    names = (carrier.CLIENTS, *nodes)
    hosts = dict(zip(names, itertools.cycle(running_hosts_of_cluster(cluster)), strict=False))
    async with LiveTestbed(cluster, observes=False, follows=False) as testbed:
        launcher = ContainerLauncher(testbed, cluster, hosts, choice, root)
        try:
            await launcher.start_network_and_client_container()
            yield launcher
        finally:
            await launcher.close_control_sockets()
