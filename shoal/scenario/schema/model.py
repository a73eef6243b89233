"""Defines the schema of scenario files.

    nodes, networks, containers, services     exist before the timeline starts
    traffic, watch, chaos                     run in the background all the time
    timeline                                  actions, faults and expectations, each at its time
    judge                                     checks the containers' output at the end
    invariants                                are checked all the time; if one is violated, the run fails

More steps are in exec_step.py, expect_step.py, fault_steps.py and swarm_steps.py.
The file is YAML. Unknown keys are errors, and every time has a unit ("10s", "250ms", "2m").
"""

import errno
from pathlib import Path
from typing import TYPE_CHECKING, Union

import msgspec

from shoal.node.disk_faults.ext4 import DiskModel
from shoal.scenario.schema.background import SETTLE_S, ScenarioSetup, ScenarioTraffic, ScenarioWatch
from shoal.scenario.schema.chaos_kinds import Pick, ScenarioChaos
from shoal.scenario.schema.containers import Folders, ScenarioContainer, ScenarioNetwork
from shoal.scenario.schema.crash_point import CrashPoint as CrashPoint
from shoal.scenario.schema.exec_step import ExecStep as ExecStep
from shoal.scenario.schema.exec_step import is_local_exec_step as is_local_exec_step
from shoal.scenario.schema.expect_step import ExpectStep as ExpectStep
from shoal.scenario.schema.fault_steps import FAULT_STEPS
from shoal.scenario.schema.rules import ScenarioRule
from shoal.scenario.schema.saved_finding import SavedFinding
from shoal.scenario.schema.services import ScenarioService
from shoal.scenario.schema.sites import Hosts, ScenarioLink, ScenarioSite
from shoal.scenario.schema.step import FaultStep, Step
from shoal.scenario.schema.swarm_steps import SwarmStep
from shoal.scenario.schema.values import Seconds, seconds

NODES_MAX = 1000
STEPS_MAX = 100_000
DURATION_S_MAX = 86_400.0
type Allowance = bool | tuple[str, ...]
"""True for all containers, false for none, or the names of containers and services."""
WRITE, FAILOVER = "write", "failover"
HELPER = "client"
"""The container that Shoal adds to a Compose project."""
ALLOWANCES = ("may_crash", "may_exit", "may_panic", "may_stay_down")


# -- the timeline ---------------------------------------------------------------------------------


class LifecycleStep(Step, frozen=True, kw_only=True):
    """The base of the steps that kill, pause, start or restart nodes or containers."""

    node: str = ""
    """A single target. Give exactly one of `node`, `container`, `nodes` and `containers`."""
    container: str = ""
    """A single target. Give exactly one of `node`, `container`, `nodes` and `containers`."""
    nodes: tuple[str, ...] | Pick = ()
    """Hosts, by name or as a share of all. `kill` and `pause` hit them at once, and `restart` one at a
    time."""
    containers: tuple[str, ...] = ()
    """Several containers."""
    pick: Pick | None = None
    """Picks a random subset of the listed targets."""
    optional: bool = False
    """A step that a host refuses counts as not done, and does not fail the run. `chaos` sets this key."""

    @property
    def target_name(self) -> str:
        """Return the name of the node or container."""
        return self.node or self.container


class KillStep(LifecycleStep, tag="kill", frozen=True, kw_only=True):
    """A host dies as in a power failure, or a container is killed as by `docker kill`."""

    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """The target starts again after this time. With 0s, it stays down."""
    new_address: bool = False
    """The container returns with a new IP address, because idle containers occupy the old address."""
    power: bool = False
    """The container's data folders lose unsynced data, as in a power failure. Its host stays up."""
    disk: DiskModel = "strict"
    """What a power failure can destroy: most of what POSIX allows (`strict`), or what ext4 can lose."""
    point: CrashPoint | None = None
    """Delays the kill until the container makes this disk call. Later steps do not wait."""


class StartStep(LifecycleStep, tag="start", frozen=True, kw_only=True):
    """A killed host or container starts again."""


class PauseStep(LifecycleStep, tag="pause", frozen=True, kw_only=True):
    """Freezes a host or a container until `for` has passed."""

    lasts: Seconds = msgspec.field(name="for")
    """The target continues after this time."""


class RestartStep(LifecycleStep, tag="restart", frozen=True, kw_only=True):
    """A host or a container stops gracefully and starts again."""

    loses_files: bool = False
    """Replaces the container, so that its written files are lost."""
    new_container: bool = False
    """Replaces the container as `docker compose down` and `up` do: only named volumes and bind mounts keep
    their files."""


class DiskStep(Step, tag="disk", frozen=True, kw_only=True):
    """Makes the disk of a host or a container slow, full or failing.

    It affects the `data` folders of real programs, and all files of simulated Python programs.
    """

    node: str = ""
    """The target: either a host or a container."""
    container: str = ""
    """The target: either a host or a container."""
    lasts: Seconds = msgspec.field(name="for")
    """The fault's duration."""
    delay: Seconds | None = None
    """The delay of each fsync."""
    full: bool = False
    """Writes that need a new block fail with "No space left on device"."""
    failing: bool = False
    """Each write and fsync fails with "Input/output error"."""

    @property
    def is_baseline(self) -> bool:
        return self.delay is not None and not (self.delay or self.injected_errno)

    @property
    def delay_s(self) -> float:
        """The delay of each fsync in seconds, or 0."""
        return float(self.delay or 0.0)

    @property
    def injected_errno(self) -> int:
        """The errno with which this fault makes disk calls fail, or 0 if it only delays them."""
        return errno.EIO if self.failing else errno.ENOSPC if self.full else 0


class DamageStep(Step, tag="damage", frozen=True, kw_only=True):
    """Corrupts a file in a `data` folder. The simulator lacks this step."""

    container: str
    """The file's container. It may be stopped, but its host must run."""
    file: str
    """An absolute path. With `*` or `?`, Shoal picks the last modified match that is not empty."""
    flip: int = 0
    """How many bits to flip. The seed chooses them."""
    truncate: int = 0
    """How many bytes to cut off the end."""


class CommandStep(Step, tag="command", frozen=True, kw_only=True):
    """Runs your own command as a fault, such as a membership change."""

    container: str
    """Where the command runs."""
    command: tuple[str, ...]
    """The program and its arguments. It must exit with 0."""
    undo: tuple[str, ...] = ()
    """The command that ends the fault. Shoal retries it for up to 30s."""
    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """The time until `undo` runs."""
    timeout: Seconds | None = None
    """A slower command fails. Without this key, the run is undecided after 60s."""
    optional: bool = False
    """A failed command counts as not done, and does not fail the run. `chaos` sets this key."""


class HealStep(Step, tag="heal", frozen=True, kw_only=True):
    """Ends faults early. Paused targets resume, and killed targets start again if their `kill` has `for`."""

    ids: tuple[str, ...] = ()
    """The `id` of each fault to end; by default all."""

    def ends_fault_of(self, step: Step) -> bool:
        """Return whether this `heal` step ends the fault that the earlier ``step`` began."""
        return fault_duration_of(step) > 0 and (not self.ids or step.id in self.ids)


def is_fault(step: Step) -> bool:
    """Return whether a step begins a fault. Kills, pauses and restarts are faults, too."""
    return isinstance(
        step, FaultStep | KillStep | PauseStep | RestartStep | DiskStep | DamageStep | CommandStep
    )


def is_replacement(step: Step) -> bool:
    """Return whether a step replaces a container as `docker compose down` and `up` do."""
    return isinstance(step, RestartStep) and step.new_container


def is_disruptive_step(step: Step) -> bool:
    """Return whether a step is a fault, or stops, removes or disconnects a container."""
    return is_fault(step) or isinstance(step, StopStep | RemoveStep | DisconnectStep)


def fault_duration_of(step: Step) -> float:
    """Return the duration in seconds (the key `for`) of a fault, kill or pause; 0 for any other step."""
    if isinstance(step, FaultStep | KillStep | PauseStep | DiskStep | CommandStep):
        return float(step.lasts)
    return 0.0


class CreateNetworkStep(Step, tag="create-network", frozen=True, kw_only=True):
    """Creates a network on a host, as `docker network create` does."""

    on: str
    """The host that gets the request."""
    name: str
    """The network's name."""
    network: ScenarioNetwork = ScenarioNetwork()
    """Its driver, addresses and options."""
    fails: str = ""
    """The command must fail with this text in its error. By default, it must succeed."""


class RemoveNetworkStep(Step, tag="remove-network", frozen=True, kw_only=True):
    """Removes the network `name` on the host `on`, as `docker network rm` does."""

    on: str
    """The host that gets the request."""
    name: str
    """The network to remove."""
    fails: str = ""
    """The command must fail with this text in its error. By default, it must succeed."""


class RunStep(Step, tag="run", frozen=True, kw_only=True):
    """Starts a new `container` called `name`, as `docker run -d` does."""

    name: str
    """The name of the new container."""
    container: ScenarioContainer
    """The container's host, image and options."""
    fails: str = ""
    """The command must fail with this text in its error. By default, it must succeed."""


class RemoveStep(Step, tag="remove", frozen=True, kw_only=True):
    """Removes a `container`, as `docker rm -f` does."""

    container: str
    """The container to remove."""
    fails: str = ""
    """The command must fail with this text in its error. By default, it must succeed."""


class StopStep(Step, tag="stop", frozen=True, kw_only=True):
    """Stops a `container`, as `docker stop` does: with its stop signal, and a kill after its grace period."""

    container: str
    """The container to stop."""


class ConnectStep(Step, tag="connect", frozen=True, kw_only=True):
    """Connects a `container` to a `network`, as `docker network connect` does."""

    container: str
    """The container to connect."""
    network: str
    """The network that the container joins."""
    fails: str = ""
    """The command must fail with this text in its error. By default, it must succeed."""


class DisconnectStep(Step, tag="disconnect", frozen=True, kw_only=True):
    """Disconnects a `container` from a `network`, as `docker network disconnect` does."""

    container: str
    """The container to disconnect."""
    network: str
    """The network that the container leaves."""
    fails: str = ""
    """The command must fail with this text in its error. By default, it must succeed."""


class WaitStep(Step, tag="wait", frozen=True, kw_only=True):
    """Pauses the timeline until a condition holds."""

    until: str
    """`WATCH=ANSWER` waits for that answer of a watch, and `write` for a new confirmed write. `failover`
    waits for a write of a client that is neither cut off nor paused."""
    containers: tuple[str, ...] = ()
    """The containers whose answers count; by default all of the watch."""
    count: int | None = None
    """Exactly how many containers must give the answer; by default at least one."""
    within: Seconds = seconds(60.0)
    """The step fails after this time."""
    optional: bool = False
    """A timeout does not fail the run. `chaos` sets this key."""


if TYPE_CHECKING:
    type AnyStep = Step
else:  # msgspec chooses one of these by its tag
    _here = (kind for kind in Step.__subclasses__() if kind.__module__ == __name__)
    _others = (ExecStep, ExpectStep, *(kind for kind in _here if kind is not LifecycleStep))
    AnyStep = Union[(*FAULT_STEPS, *LifecycleStep.__subclasses__(), *_others, *SwarmStep.__subclasses__())]


class Scenario(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One scenario file."""

    title: str
    """The name in summaries and reports; by default the file's."""
    about: str = ""
    """A longer description, for the report."""
    nodes: int = 3
    """The number of hosts: node-1, node-2 and so on. `sites` implies it."""
    sites: dict[str, Hosts | ScenarioSite] = {}
    """The number or the names of each site's hosts."""
    round_trips: str = ""
    """A CSV file of round trips between the sites, in milliseconds."""
    links: tuple[ScenarioLink, ...] = ()
    """The links between sites. Later entries refine earlier entries and `round_trips`."""
    machine_site: str = ""
    """The site of your machine, or of the swarm's etcd; by default the first."""
    etcd_site: str = ""
    """The site of your machine, or of the swarm's etcd; by default the first."""
    compose: str | tuple[str, ...] = ""
    """A Compose file, several files to merge, or a project's folder. Its services become containers, beside a
    helper container named `client`."""
    place: dict[str, str | tuple[str, ...]] = {}
    """The host of each Compose service or replica; by default node-1. Replicas are spread round-robin over a
    list, or with `node-*` over all hosts."""
    idle: tuple[str, ...] = ()
    """Compose services that start without their program, even if they have a profile, so that `exec` can run
    tests there."""
    restart_on_failure: tuple[str, ...] = ()
    """Compose services that get `restart: on-failure` unless they have a restart policy, in place of an
    operator. A pass names those that needed it."""
    variables: dict[str, tuple[str | int | float | bool, ...]] = {}
    """Values for the Compose file's variables, from which the seed chooses."""
    data: dict[str, Folders] = {}
    """Each Compose service's data folders."""
    installed: bool | None = None
    """Whether the files of the first start reach the disk before the first fault. If unset, they do only with
    `chaos`, in seven of eight seeds."""
    networks: dict[str, ScenarioNetwork] = {}
    """These exist before the timeline starts."""
    containers: dict[str, ScenarioContainer] = {}
    """These exist before the timeline starts."""
    services: dict[str, ScenarioService] = {}
    """These exist before the timeline starts."""
    setup: tuple[ScenarioSetup, ...] = ()
    """Commands that run once all containers are up."""
    traffic: tuple[ScenarioTraffic, ...] = ()
    """Requests and workloads during the whole timeline."""
    watch: dict[str, ScenarioWatch] = {}
    """Commands whose answers give containers roles, as in `role=master`."""
    chaos: tuple[ScenarioChaos, ...] = ()
    """Random faults, added to the timeline."""
    random_latencies: bool | None = None
    """Whether seeds above 0 draw further latencies on virtual time. If unset, they do in a search and with
    `chaos`. In a sweep, they never do."""
    timeline: tuple[AnyStep, ...] = ()
    """Actions, faults and expectations."""
    finding: SavedFinding | None = None
    """A finding to check again. The timeline then holds only the test command."""
    judge: tuple[ScenarioRule, ...] = ()
    """Rules for the containers' output, checked at the end."""
    invariants: tuple[str, ...] = ()
    """The swarm invariants to check; by default all of `shoal scenario list-invariants`."""
    lasts: Seconds = seconds(0.0)
    """The timeline's duration. With 0s, it ends after all steps and faults."""
    recovery: Seconds = seconds(15.0)
    """How soon after the last fault all hosts must be up to date with etcd, and each overlay's containers
    must reach each other. A host that stays down adds its lease time."""
    settle: Seconds | None = None
    """How long your system gets to recover after the timeline; by default 30s, or a longer `settle` in
    `traffic`."""
    may_crash: Allowance = False
    """The containers or services (true means all) that may die from a signal, or exit with an error that no
    fault explains."""
    may_exit: Allowance = True
    """The containers or services that may exit because of a fault, if they come back."""
    may_panic: Allowance | None = None
    """The containers for which `may_exit` also covers a panic, a failed assertion or an uncaught exception.
    If unset, it is false in the common recipe's seeds without disk errors, and otherwise true."""
    may_stay_down: Allowance = False
    """The containers or services that need not be up and healthy after the faults."""
    accept: tuple[str, ...] = ()
    """The ids of known failures, which do not fail a run. `--accept` adds more."""
    spare: tuple[str, ...] = ()
    """Crash points that sweeps omit, such as `after create /data/pid`, and ids of random faults to omit.
    Shoal adds to them when it repeats a seed after an accepted failure."""
    settings: dict[str, str] = {}
    """Settings of all hosts, such as `{lease_s: "3"}`. `shoal up --help` tells how to list them."""

    @property
    def compose_files(self) -> tuple[Path, ...]:
        """The paths of the scenario's Compose files, or their folder; empty if it has no Compose project."""
        if self.compose and isinstance(self.compose, str):
            return (Path(self.compose),)
        return tuple(map(Path, self.compose))

    @property
    def settle_s(self) -> float:
        """How many seconds the user's system gets to recover after the timeline (the key `settle`)."""
        if self.settle is not None:
            return self.settle
        return max([SETTLE_S, *(traffic.settle_s for traffic in self.traffic)])
