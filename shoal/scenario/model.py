"""Defines what a scenario file can say.

    nodes, networks, containers, services     exist before the timeline starts
    traffic, watch, chaos                     run in the background all the time
    timeline                                  actions, faults and expectations, each at its time
    judge                                     says at the end whether containers have printed the right things
    invariants                                are checked all the time; if one is violated, the run fails

The file is YAML (load.py). Unknown keys are errors, and every time has a unit ("10s", "250ms", "2m").
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, TypeAlias, Union

import msgspec

from shoal.node.chaos.faults import Direction, IpProtocol
from shoal.node.chaos.kinds import Flows, Mode, Plane
from shoal.scenario.chaos_kinds import ScenarioChaos
from shoal.scenario.containers import (
    ScenarioContainer,
    ScenarioNetwork,
    ScenarioTraffic,
    ScenarioWatch,
    Seconds,
    seconds,
)
from shoal.scenario.judge_rules import ScenarioRule
from shoal.scenario.services import ScenarioService
from shoal.scenario.step import Step
from shoal.scenario.swarm_steps import SwarmStep

NODES_MAX = 1000
STEPS_MAX = 10_000
DURATION_S_MAX = 86_400.0


# -- the timeline ---------------------------------------------------------------------------------


class FaultStep(Step, frozen=True, kw_only=True):
    """A fault: on which nodes, towards which peers, for which traffic, and how long."""

    lasts: Seconds = msgspec.field(name="for")
    on: tuple[str, ...] = ()
    """The nodes that have the fault; without this, all."""
    peers: tuple[str, ...] = ()
    direction: Direction = Direction.BOTH
    planes: tuple[Plane, ...] = ()
    networks: tuple[str, ...] = ()
    containers: tuple[str, ...] = ()
    """Only these containers have the fault, on whichever nodes they are. It is also between containers of one
    node."""
    to: tuple[str, ...] = ()
    """Only their packets to and from these containers are affected."""
    protocols: tuple[IpProtocol, ...] = ()
    ports: tuple[int, ...] = ()
    """Only packets with one of these TCP or UDP ports, at either end."""
    id: str = ""
    """A name, for `heal`. If it begins with "hidden", `shoal chaos list` does not show the fault."""

    @property
    def selects_packets(self) -> bool:
        """Return whether it is only for some containers, protocols or ports."""
        return bool(self.containers or self.to or self.protocols or self.ports)


class PartitionStep(FaultStep, tag="partition", frozen=True, kw_only=True):
    """Groups of nodes cannot reach each other. Without groups, `on` cannot reach `peers`, or nobody."""

    groups: tuple[tuple[str, ...], ...] = ()
    one_way: bool = False
    """Only packets from the first group to the others are lost."""
    mode: Mode = Mode.DROP
    flows: Flows = Flows.ALL
    flap: Seconds = seconds(0.0)
    """The partition starts and stops again and again, each time after this duration; 0: it does not stop."""


class LossStep(FaultStep, tag="loss", frozen=True, kw_only=True):
    """A fraction `rate` of all packets is lost.

    With `burst` above 1, several in a row; `burst` is their mean number.
    """

    rate: float
    burst: float = 1.0


class DelayStep(FaultStep, tag="delay", frozen=True, kw_only=True):
    """All packets are late by `delay`, plus or minus up to `jitter`. Their order does not change."""

    delay: Seconds
    jitter: Seconds = seconds(0.0)


class ReorderStep(FaultStep, tag="reorder", frozen=True, kw_only=True):
    """A fraction `rate` of all packets is held back for `hold`, so that later packets overtake them."""

    rate: float
    hold: Seconds = seconds(0.01)


class DuplicateStep(FaultStep, tag="duplicate", frozen=True, kw_only=True):
    """A fraction `rate` of all packets arrives twice."""

    rate: float


class CorruptStep(FaultStep, tag="corrupt", frozen=True, kw_only=True):
    """A fraction `rate` of all packets arrives with one wrong bit."""

    rate: float


class BandwidthStep(FaultStep, tag="bandwidth", frozen=True, kw_only=True):
    """Each peer gets at most this many bits per second. If the queue is full, packets are lost."""

    bits_per_second: float
    queue_bytes: int = 256 << 10


class MtuStep(FaultStep, tag="mtu", frozen=True, kw_only=True):
    """Packets longer than `mtu` bytes are lost, without an error message."""

    mtu: int


class SlowNodeStep(FaultStep, tag="slow-node", frozen=True, kw_only=True):
    """Everything that the nodes send and receive is late, on all planes."""

    delay: Seconds


class ClockSkewStep(FaultStep, tag="clock-skew", frozen=True, kw_only=True):
    """The clocks of nodes, or of single `containers`, run `rate` times as fast, and are `offset` ahead."""

    rate: float = 1.0
    offset: Seconds = seconds(0.0)


class StoreUnavailableStep(FaultStep, tag="store-unavailable", frozen=True, kw_only=True):
    """The nodes cannot reach the store."""


class StoreSlowStep(FaultStep, tag="store-slow", frozen=True, kw_only=True):
    """The store answers late."""

    delay: Seconds


class StoreMemberLostStep(FaultStep, tag="store-member-lost", frozen=True, kw_only=True):
    """One member of the store's cluster is lost. Only for live clusters."""

    member: int = 1


class WatchStalledStep(FaultStep, tag="watch-stalled", frozen=True, kw_only=True):
    """The store answers, but sends no changes."""


class NameServerSilentStep(FaultStep, tag="name-server-silent", frozen=True, kw_only=True):
    """The name servers of the nodes do not answer their containers."""


class PortDeadStep(FaultStep, tag="port-dead", frozen=True, kw_only=True):
    """The published ports of the nodes do not work."""

    mode: Mode = Mode.DROP


class FlowsKeptStep(FaultStep, tag="flows-kept", frozen=True, kw_only=True):
    """The connection tracking of the nodes keeps the connections of removed containers."""


class BackendsKeptStep(FaultStep, tag="backends-kept", frozen=True, kw_only=True):
    """The balancers of the nodes still send requests to tasks that have stopped."""


class LifeStep(Step, frozen=True, kw_only=True):
    """Ends, freezes or starts a node or a single container."""

    node: str = ""
    container: str = ""
    optional: bool = False
    """If the step is refused, it is reported as not done, and the run does not fail. `chaos` sets this."""

    @property
    def subject(self) -> str:
        """Return the name of the node or container."""
        return self.node or self.container


class KillStep(LifeStep, tag="kill", frozen=True, kw_only=True):
    """A node ends at once, as after a power failure; or `docker kill`, which stops a container at once."""

    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """It starts again after this time; 0: it does not."""


class StartStep(LifeStep, tag="start", frozen=True, kw_only=True):
    """A node or a container that was killed starts again."""


class PauseStep(LifeStep, tag="pause", frozen=True, kw_only=True):
    """A node or a container is frozen, and continues after the given time."""

    lasts: Seconds = msgspec.field(name="for")


class RestartStep(LifeStep, tag="restart", frozen=True, kw_only=True):
    """A node or a container stops gracefully and starts again."""

    loses_files: bool = False
    """The container is removed and a new one is created. What the programs of the old one wrote is gone."""


class DiskStep(Step, tag="disk", frozen=True, kw_only=True):
    """The disk of a node, or of a single container, is slow or full for Python programs. Only simulated."""

    node: str = ""
    container: str = ""
    lasts: Seconds = msgspec.field(name="for")
    delay: Seconds = seconds(0.0)
    """So much longer takes each fsync."""
    full: bool = False
    """Each write and fsync fails with "No space left on device"."""


class HealStep(Step, tag="heal", frozen=True, kw_only=True):
    """Faults end now: those with these ids, or all."""

    ids: tuple[str, ...] = ()


class CreateNetworkStep(Step, tag="create-network", frozen=True, kw_only=True):
    """`docker network create` on a node."""

    on: str
    name: str
    network: ScenarioNetwork = ScenarioNetwork()
    fails: str = ""
    """The request must fail with an error that contains this text. Without this, it must succeed."""


class RemoveNetworkStep(Step, tag="remove-network", frozen=True, kw_only=True):
    """`docker network rm` on a node."""

    on: str
    name: str
    fails: str = ""


class RunStep(Step, tag="run", frozen=True, kw_only=True):
    """`docker run -d`."""

    name: str
    container: ScenarioContainer
    fails: str = ""


class RemoveStep(Step, tag="remove", frozen=True, kw_only=True):
    """`docker rm -f`."""

    container: str
    fails: str = ""


class StopStep(Step, tag="stop", frozen=True, kw_only=True):
    """`docker stop`."""

    container: str


class ConnectStep(Step, tag="connect", frozen=True, kw_only=True):
    """`docker network connect`."""

    container: str
    network: str
    fails: str = ""


class DisconnectStep(Step, tag="disconnect", frozen=True, kw_only=True):
    """`docker network disconnect`."""

    container: str
    network: str
    fails: str = ""


class ExecStep(Step, tag="exec", frozen=True, kw_only=True):
    """`docker exec`: a command in a container, with the expected exit code and output."""

    container: str
    command: tuple[str, ...]
    code: int = 0
    prints: str = ""
    """The output must contain this text."""
    prints_exactly: str | None = None
    """The output must be this text. Line ends after its last line do not count."""
    within: Seconds = seconds(0.0)
    """The command runs again until its result is the expected one, for at most this duration."""


class ExpectStep(Step, tag="expect", frozen=True, kw_only=True):
    """Something must be true at this time or, with `within`, become true within this duration."""

    source: str = msgspec.field(name="from", default="")
    to: str = ""
    reachable: bool | None = None
    resolves: str = ""
    """`from` asks its name server for this name ..."""
    addresses: tuple[str, ...] | None = None
    """... and gets these addresses; an empty list means that the name does not exist. The name of a container
    stands for its addresses."""
    fetches: str = ""
    """`from` can download the page at this address or URL."""
    throughput: float = 0.0
    """The minimum TCP throughput between `from` and `to`, in bits per second."""
    service: str = ""
    """The service that `converged` and the next four keys are about."""
    running: int | None = None
    """So many of its tasks run."""
    on: tuple[str, ...] | None = None
    """Its tasks run on these nodes, and on no others."""
    update: Literal["updating", "paused", "completed", "rollback_paused", "rollback_completed"] | None = None
    """The state of its last update, as `docker service inspect` shows it."""
    task_error: str = ""
    """One of its tasks has an error that contains this text, as `docker service ps` shows it."""
    converged: bool = False
    """All living nodes agree with the store. With `service`: all of its tasks run, and none is outdated."""
    no_drops: tuple[str, ...] = ()
    """No frame was dropped for one of these reasons since the start."""
    drops: tuple[str, ...] = ()
    """At least one frame was dropped for each of these reasons since the start."""
    within: Seconds = seconds(0.0)


if TYPE_CHECKING:
    AnyStep: TypeAlias = Step
else:  # msgspec chooses one of these by its tag
    _groups = (FaultStep, LifeStep, SwarmStep)
    _others = (kind for kind in Step.__subclasses__() if kind not in _groups)
    AnyStep = Union[
        (*FaultStep.__subclasses__(), *LifeStep.__subclasses__(), *_others, *SwarmStep.__subclasses__())
    ]


class Scenario(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One scenario file."""

    title: str
    about: str = ""
    nodes: int = 3
    compose: str = ""
    """A Compose file. Its services are containers of this scenario, and so is one called `client`."""
    place: dict[str, str] = {}
    """The node of each of these containers; by default node-1."""
    networks: dict[str, ScenarioNetwork] = {}
    containers: dict[str, ScenarioContainer] = {}
    services: dict[str, ScenarioService] = {}
    traffic: tuple[ScenarioTraffic, ...] = ()
    watch: dict[str, ScenarioWatch] = {}
    chaos: tuple[ScenarioChaos, ...] = ()
    timeline: tuple[AnyStep, ...] = ()
    judge: tuple[ScenarioRule, ...] = ()
    invariants: tuple[str, ...] = ()
    """The names of the invariants (shoal/scenario/invariants) to check; without this, all."""
    lasts: Seconds = seconds(0.0)
    """When the timeline ends; 0: after the last step and the last fault. The time to recover comes after
    this."""
    recovery: Seconds = seconds(15.0)
    """The swarm must recover within this time after the last fault: all nodes agree with the store, and
    containers in the same overlay network reach each other."""
    settings: dict[str, str] = {}
    """Settings for every node (node/config.py), such as lease_s, as text."""
