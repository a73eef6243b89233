"""Defines Testbed, the interface between a scenario and a world: a simulation or a live cluster.

A run (runs/run.py) uses only this protocol. If a world cannot do something, it raises Unsupported, and the
message names the world that can.
"""

import socket
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

from shoal.judge.verdict import Verdict
from shoal.node.chaos.faults import FaultInjectionRequest
from shoal.node.chaos.table import FaultCount
from shoal.node.datapath.hop import ObservedFrameHop
from shoal.node.disk_faults.crash_points import CrashPointSpec, DiskCallPattern
from shoal.node.disk_faults.ext4 import DiskModel
from shoal.node.errors import NodeError, TimedOut
from shoal.node.model.delays import DelayTotals
from shoal.node.model.gaps import Gap, GapLog
from shoal.node.topology import Topology
from shoal.scenario.schema.crash_point import CrashPoint
from shoal.scenario.schema.model import DiskStep
from shoal.system.machine import timeouts
from shoal.testbed.channel import ExecStreams
from shoal.testbed.command_output import CommandOutput
from shoal.testbed.exchanges import NodeRequestRecord
from shoal.testbed.failure_facts import CERTAIN_EXIT_CODES, NO_FACTS, FailureFacts
from shoal.testbed.response import Response
from shoal.testbed.snapshot import SwarmSnapshot
from shoal.testbed.transcript import ContainerOutput


class Unsupported(Exception):
    """The operation is not supported in this world. The message says why, and which world supports it."""


class StepFailed(Exception):
    """A step or the set-up failed, or had an unexpected result. ``output`` is what its command printed."""

    def __init__(self, text: str, facts: FailureFacts = NO_FACTS, output: str = "") -> None:
        super().__init__(text)
        self.facts, self.output = facts, output


class Streams(NamedTuple):
    """The two outputs of a command."""

    stdout: str
    stderr: str


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of a command in a container."""

    code: int
    """The exit code. -1 if there was none; then ``text`` has the reason."""
    text: str
    is_unsent: bool = field(default=False, compare=False)
    """The command has certainly not started."""
    is_late: bool = field(default=False, compare=False)
    """The caller stopped waiting for it."""
    apart: Streams | None = field(default=None, compare=False)
    """The stdout and the stderr of a command. ``text`` has the lines of both."""
    status: int = field(default=0, compare=False)
    """The wrong HTTP status that a fetch has got; otherwise 0."""
    facts: FailureFacts | None = field(default=None, compare=False)
    """The facts about a failure, if ``code`` does not tell them."""

    @property
    def streams(self) -> tuple[str, str]:
        """The command's output as the pair (stdout, stderr)."""
        return self.apart or (self.text, "")


def command_failure(outcome: Outcome) -> FailureFacts:
    """Return the facts about a command that has failed."""
    if outcome.facts:
        return outcome.facts
    if outcome.status:
        return FailureFacts(f"HTTP {outcome.status}")
    if outcome.code < 0:
        return FailureFacts("timeout" if outcome.is_late else "no exit code")
    return FailureFacts(f"exit code {outcome.code}", is_certain=outcome.code in CERTAIN_EXIT_CODES)


@dataclass(frozen=True, slots=True)
class PowerFailureDataLoss:
    """What a power failure did to the data folders of a container."""

    idle: str
    """A message if nothing was written to the data folders; else ""."""
    describe: Callable[[], str]
    """Returns a summary of the effect. It includes the lost data only once the container has restarted."""
    needs_strict_model: Callable[[], bool] = lambda: False
    """Returns whether it is known to have lost something that the ext4 model keeps."""
    undone_calls: Callable[[], str] = lambda: ""
    """Returns the calls that it is known to have undone, such as "the rename of a to b in /data"."""
    lost_paths: Callable[[], Sequence[str]] = lambda: ()
    """Returns the first paths in the container that are known to have lost a change."""
    why_not_tried: str = ""
    """A sentence on why the engine has only killed the container; "" if it has cut the power."""
    has_writes: bool = True
    """Whether the container has written to one of the volumes that lost power."""


class ArmedCrashPoint(Protocol):
    """A crash point that is armed in a container's data folders."""

    def reached_crash_point(self) -> CrashPointSpec | None:
        """Return the disk call at which the program was stopped; None if that has not happened yet."""

    def disarm(self) -> None:
        """Cancel the crash point, so that the program can no longer trigger it if it has not done so yet."""

    def close(self) -> None:
        """Release the crash point, so that the container's data folders accept writes again."""


class DataFolderFaultInjector(Protocol):
    """The interface for injecting crash points and power failures into one container's data folders."""

    async def arm_crash_point(
        self, point: CrashPoint, seed: str, tried: tuple[str, ...] = ()
    ) -> ArmedCrashPoint:
        """Arm a crash point, at which the container's program will be stopped. Raises Unsupported.

        A sweep leaves out the points whose names are in ``tried``.
        """

    def seen_disk_calls(self) -> Mapping[DiskCallPattern, int]:
        """Return how often the folders have seen each kind of call since they exist. Raises Unsupported.

        Each key gives the `call` and the `file` of a crash point.
        """

    def cut_power(self, model: DiskModel) -> PowerFailureDataLoss:
        """Discard the unsynced data in the folders, as a power failure does. Kill the container first."""


class TestbedObserver(Protocol):
    """Callbacks for events on a testbed: swarm snapshots, forwarded frames, and the requests of nodes."""

    each_change: Callable[[], bool]
    """Whether it wants a snapshot after each change, if this world can give one."""

    def on_snapshot(self, snapshot: SwarmSnapshot) -> None:
        """Receive a snapshot of the swarm, taken after a change or periodically."""

    def on_frame_hop(self, node: str, hop: ObservedFrameHop) -> None:
        """Receive one hop of a frame on a node."""

    def on_frame_hop_reported_late(self, node: str, hop: ObservedFrameHop, at: float) -> None:
        """Receive a delayed report that a node handled a frame at the earlier time ``at``.

        It is used only in failure reports, because it comes too late to be checked against invariants.
        """

    def on_frame_hop_reports_lost(self) -> None:
        """Record that a node has omitted some hops from its report, because there were too many."""

    def on_node_request_finished(self, exchange: NodeRequestRecord) -> None:
        """Receive a node's completed or failed request to a store or another node."""

    def on_node_request_before_scenario(self, exchange: NodeRequestRecord, at: float) -> None:
        """Receive a request that a node made before the scenario began.

        It is used only in failure reports.
        """


class HostController(Protocol):
    """Starts, stops and freezes nodes, and injects faults into them."""

    def node_names(self) -> tuple[str, ...]:
        """Return the names of all nodes, including nodes that are down."""

    async def kill_node(self, node: str) -> None:
        """Kill a node at once, as a power failure does."""

    async def freeze_nodes_simultaneously(self, nodes: Sequence[str]) -> None:
        """Halt nodes simultaneously, so that none of them sees another fail.

        The caller must then call ``kill_node`` or ``pause_node`` for each of these nodes.
        """

    async def start(self, node: str) -> None:
        """Start a node, and return when it answers."""

    async def restart_node(self, node: str) -> None:
        """Stop a node gracefully, and start it again."""

    async def pause_node(self, node: str) -> None:
        """Freeze a node: nothing runs, and its socket buffers fill."""

    async def resume_node(self, node: str) -> None:
        """Let a frozen node continue."""

    # -- faults -----------------------------------------------------------------------------------

    async def inject_fault(self, node: str, injection: FaultInjectionRequest) -> str:
        """Inject a fault into a node. Return a warning about what it cannot affect, or "".

        If the node is down, nothing happens.
        """

    async def end_faults(self, ids: tuple[str, ...] = ()) -> None:
        """End the faults with the given ids on all nodes. If ``ids`` is empty, end every fault."""

    async def fault_counts(self, node: str) -> Sequence[FaultCount]:
        """Return the counters of a node's faults since its start; empty if the node does not respond."""

    async def inject_disk_fault(self, node: str, step: DiskStep) -> Callable[[], int]:
        """Make the disk of a node slow, full or failing, as long as the step says. Raises Unsupported.

        Returns a function that counts the calls that the fault has delayed or refused.
        """

    async def inspect_disks(self, node: str) -> None:
        """Record which data folders a node has, and check their FUSE servers, before a fault stops the node.

        The inspection is slow, so doing it first lets the fault itself take effect at once.
        """

    async def data_folders(self, node: str, container: str) -> DataFolderFaultInjector:
        """Return an object that injects crash points and power failures into a container's data folders.

        Raises Unsupported if that is not possible, and NodeError if the container's node cannot be reached.
        """

    def write_back_data_folders(self) -> None:
        """Make all changes in the hosts' data folders durable, as sync(2) does. Raises Unsupported."""

    def data_losses(self, node: str, model: DiskModel = "strict") -> Mapping[str, PowerFailureDataLoss]:
        """Return the unsynced data that each container lost in the kill of ``node`` that just happened."""

    async def lose_store_member(self, member: int, duration_s: float) -> None:
        """Take down one member of the store's cluster for a time. Raises Unsupported."""


class Testbed(HostController, Protocol):
    """The interface through which a run controls a simulation or a live cluster.

    Times are seconds since the call of ``start_scenario_clock``, and are undefined before that call.
    """

    world: str
    """"simulated" or "live"."""
    can_stall: bool
    """Whether hosts can stop running without a fault, as on a busy machine."""
    has_virtual_time: bool
    avoids_polling: bool
    """Whether requests to hosts are expensive, as in the guest kernel, so that observers should send few."""
    topology: Topology | None
    """The cluster's sites and links, if it has any."""

    async def read_delays(self, node: str) -> DelayTotals | None:
        """Return a node's sums over delayed packets since its start; None if they are unknown."""

    async def wait_for_change(self, node: str, polled_ago_s: float) -> None:
        """Wait while a node's containers and faults are known to be the same as at the last poll."""

    def start_scenario_clock(self) -> None:
        """Start the scenario's clock at 0. This is called once its networks and containers exist."""

    def now(self) -> float:
        """Return the seconds since the start."""

    async def sleep_until(self, at: float) -> None:
        """Sleep until the scenario's clock reaches ``at`` seconds."""

    # -- what users do ----------------------------------------------------------------------------

    async def request(self, node: str, method: str, path: str, body: object = None) -> Response:
        """Return the response of a node's Engine API. Raises EngineApiError if none comes.

        This is the transport of docker/api, which has the calls.
        """

    async def download(self, node: str, path: str, receive: Callable[[bytes], None]) -> Response:
        """Send a GET request, and pass the body of a success to ``receive``. Raises EngineApiError."""

    async def exec_in_container(
        self,
        node: str,
        container: str,
        command: tuple[str, ...],
        timeout_s: float = ...,
        output: CommandOutput | None = None,
        environment: tuple[str, ...] = (),
    ) -> Outcome:
        """Run a command as `docker exec` does, and return its exit code and output.

        ``output`` gets the output as it comes. The outcome then has only the end of a long output.
        ``environment`` has further variables, as NAME=VALUE.
        """

    async def start_interactive_exec(
        self, node: str, container: str, command: tuple[str, ...]
    ) -> ExecStreams:
        """Start a command as `docker exec -i` does. Raises EngineApiError."""

    async def open_requests(self, node: str, container: str) -> ExecStreams:
        """Open a channel on which a node takes requests to send from a container, and reports their results.

        node/api/routes/timed_requests.py has the protocol. Raises EngineApiError.
        """

    def connect_tunnel(self, node: str, container: str, tunnel: socket.socket, host: str, port: int) -> None:
        """Connect the new unix socket ``tunnel`` to a TCP port, as seen from inside a container.

        An empty ``host`` is the container itself. This blocks, so call it in a thread. Raises OSError and
        Unsupported.
        """

    async def read_container_output(
        self, *, others: bool = False, with_lines: bool = True, after: int = 0
    ) -> ContainerOutput:
        """Return the output and exits of this run's containers so far, and any gaps in their logs.

        With ``others``, include containers that were created outside the run on a shared cluster. If
        ``with_lines`` is False, the log lines may be omitted, which is faster. With the ``cursor`` of an
        earlier result as ``after``, the lines that were whole then are omitted.
        """

    # -- what observers see -----------------------------------------------------------------------

    async def take_swarm_snapshot(self) -> SwarmSnapshot:
        """Return the state of the whole swarm at this moment."""

    def count_own_exits(self) -> int:
        """Return how often programs have exited without being stopped. This asks no node, and is cheap."""

    def load(self) -> float:
        """Return the machine's load, as runnable threads per CPU core. On virtual time, it is always 0."""

    def gaps(self) -> GapLog:
        """Return the log of what Shoal has not done as it was asked in this run. Callers may add to it."""

    def collect_new_node_crashes(self) -> Verdict:
        """Return the crashes in the nodes' own code that have occurred since this method was last called."""

    async def follow_calls(self) -> None:
        """Make all nodes read each connection from its start, so that later faults can tell its calls."""

    def register_observer(self, observer: TestbedObserver, *, closely: bool) -> None:
        """Register an observer for snapshots of the swarm.

        With ``closely``, it also receives forwarded frames and the requests of nodes, if the engine has them.
        """


def describe_error_and_record_timeout(error: NodeError, testbed: Testbed) -> str:
    """Return the message of an error that a testbed has raised.

    A timeout is also recorded on the testbed as a problem of Shoal, so the user's system is not blamed for
    it.
    """
    if isinstance(error, TimedOut):
        testbed.gaps().record(Gap("trouble", str(error), timeouts.REMEDY))
    return str(error)
