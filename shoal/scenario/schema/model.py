"""Defines the schema of scenario files.

    nodes, networks, containers, services     exist before the timeline starts
    traffic, watch, chaos                     run in the background all the time
    timeline                                  actions, faults and expectations, each at its time
    judge                                     checks the containers' output at the end
    invariants                                are checked all the time; if one is violated, the run fails

More steps are in exec_step.py, expect_step.py, fault_steps.py and swarm_steps.py.
The file is YAML. Unknown keys are errors, and every time has a unit ("10s", "250ms", "2m").
"""

from __future__ import annotations

import errno
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias, Union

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
from shoal.scenario.schema.step import FaultStep, Step
from shoal.scenario.schema.swarm_steps import SwarmStep
from shoal.scenario.schema.values import Seconds, seconds

NODES_MAX = 1000
STEPS_MAX = 10_000
DURATION_S_MAX = 86_400.0
Allowance: TypeAlias = bool | tuple[str, ...]
"""True for all containers, false for none, or the names of containers and services."""
WRITE, FAILOVER = "write", "failover"
ALLOWANCES = ("may_crash", "may_exit", "may_panic", "may_stay_down")


# -- the timeline ---------------------------------------------------------------------------------


class LifecycleStep(Step, frozen=True, kw_only=True):
    """The base of the steps that kill, pause, start or restart nodes or containers."""

    node: str = ""
    """The target node. Give exactly one of `node`, `container`, `nodes` and `containers`."""
    container: str = ""
    """The target container."""
    nodes: tuple[str, ...] | Pick = ()
    """The target nodes. List their names, or write `one`, `minority`, `majority` or `all` to select that many
    of the scenario's nodes. A `kill` or `pause` step hits them at the same instant, whereas a `restart` step
    handles one node at a time."""
    containers: tuple[str, ...] = ()
    """A list of target containers."""
    pick: Pick | None = None
    """Applies the step to a random subset of the listed nodes or containers, such as a majority. By default,
    the step applies to all of them."""
    optional: bool = False
    """If true, the run does not fail when a host refuses this step; the step is only reported as not done.
    The random steps that `chaos` generates use this option."""

    @property
    def target_name(self) -> str:
        """Return the name of the node or container."""
        return self.node or self.container


class KillStep(LifecycleStep, tag="kill", frozen=True, kw_only=True):
    """A node dies as in a power failure, or a container is killed as by `docker kill`."""

    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """The target starts again after this time. With 0s, it stays down."""
    new_address: bool = False
    """If true, the container comes back with a new IP address. Shoal forces this by starting idle containers
    that occupy the old address."""
    power: bool = False
    """If true, the container's data folders lose unsynced data, as in a power failure. Its host stays up."""
    disk: DiskModel = "strict"
    """How much unsynced data a power failure can destroy. With `strict`, any loss that POSIX allows can
    happen. With `ext4`, only the losses that are possible on that file system can happen."""
    point: CrashPoint | None = None
    """Delays the kill until the container makes a certain disk call. Later steps do not wait for the kill."""


class StartStep(LifecycleStep, tag="start", frozen=True, kw_only=True):
    """A node or a container that was killed starts again."""


class PauseStep(LifecycleStep, tag="pause", frozen=True, kw_only=True):
    """A node or a container is frozen, and continues after the given time."""

    lasts: Seconds = msgspec.field(name="for")
    """The target continues after this time."""


class RestartStep(LifecycleStep, tag="restart", frozen=True, kw_only=True):
    """A node or a container stops gracefully and starts again."""

    loses_files: bool = False
    """If true, the container is replaced with a new container, so the files that it wrote are lost."""


class DiskStep(Step, tag="disk", frozen=True, kw_only=True):
    """Makes the disk of a node, or of a single container, slow, full or failing.

    For real programs, the fault affects only the folders listed in the container's `data` key. For Python
    programs in the simulator, it affects all files.
    """

    node: str = ""
    """The node whose disk has the fault. Give either this or `container`."""
    container: str = ""
    """The container whose disk has the fault."""
    lasts: Seconds = msgspec.field(name="for")
    """The fault ends after this time."""
    delay: Seconds = seconds(0.0)
    """The delay that is added to each fsync."""
    full: bool = False
    """If true, writes that need a new disk block fail with "No space left on device"."""
    failing: bool = False
    """If true, each write and fsync fails with "Input/output error"."""

    @property
    def injected_errno(self) -> int:
        """The errno with which this fault makes disk calls fail, or 0 if it only delays them."""
        return errno.EIO if self.failing else errno.ENOSPC if self.full else 0


class DamageStep(Step, tag="damage", frozen=True, kw_only=True):
    """Corrupts a file by flipping some of its bits, or by cutting off its end.

    The file must be in a folder listed in the container's `data` key. This step works only with real
    programs, not in the simulator.
    """

    container: str
    """The container that owns the file. It may be stopped, but its host must be running."""
    file: str
    """The file's absolute path. If it contains the wildcard `*` or `?`, Shoal ignores empty files, and
    picks the matching file that was modified most recently."""
    flip: int = 0
    """The number of bits to flip. The seed determines their positions."""
    truncate: int = 0
    """The number of bytes to cut off the end of the file."""


class CommandStep(Step, tag="command", frozen=True, kw_only=True):
    """Runs a command of your own as a fault, such as a change of membership."""

    container: str
    """The container in which the command runs."""
    command: tuple[str, ...]
    """The program and its arguments. The step fails unless the program exits with code 0."""
    undo: tuple[str, ...] = ()
    """The command that ends the fault. If it fails, Shoal retries it for up to 30 seconds."""
    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """How long the fault lasts before Shoal runs the `undo` command."""
    timeout: Seconds | None = None
    """The time limit after which a command counts as failed. If no limit is set, a command that takes more
    than 60 seconds makes the run undecided."""
    optional: bool = False
    """If true, the run does not fail when the command fails; the step is only reported as not done. The
    random steps that `chaos` generates use this option."""


class HealStep(Step, tag="heal", frozen=True, kw_only=True):
    """Ends all active faults immediately, or only the faults listed in `ids`.

    Paused targets resume. A killed target starts again if its `kill` step has a `for` duration.
    """

    ids: tuple[str, ...] = ()
    """The `id` of each fault to end. By default, all faults end."""

    def ends_fault_of(self, step: Step) -> bool:
        """Return whether this `heal` step ends the fault that the earlier ``step`` began."""
        return fault_duration_of(step) > 0 and (not self.ids or step.id in self.ids)


def is_fault(step: Step) -> bool:
    """Return whether a step begins a fault. Kills, pauses and restarts are faults, too."""
    return isinstance(
        step, FaultStep | KillStep | PauseStep | RestartStep | DiskStep | DamageStep | CommandStep
    )


def is_disruptive_step(step: Step) -> bool:
    """Return whether a step is a fault, or stops, removes or disconnects a container."""
    return is_fault(step) or isinstance(step, StopStep | RemoveStep | DisconnectStep)


def fault_duration_of(step: Step) -> float:
    """Return the duration in seconds (the key `for`) of a fault, kill or pause; 0 for any other step."""
    if isinstance(step, FaultStep | KillStep | PauseStep | DiskStep | CommandStep):
        return float(step.lasts)
    return 0.0


class CreateNetworkStep(Step, tag="create-network", frozen=True, kw_only=True):
    """Creates a network on a node, as `docker network create` does."""

    on: str
    """The node that gets the request."""
    name: str
    """The name of the new network."""
    network: ScenarioNetwork = ScenarioNetwork()
    """The network's driver, addresses and options."""
    fails: str = ""
    """If set, the request must fail with an error that contains this text. Otherwise it must succeed."""


class RemoveNetworkStep(Step, tag="remove-network", frozen=True, kw_only=True):
    """Removes a network on a node, as `docker network rm` does."""

    on: str
    """The node that gets the request."""
    name: str
    """The network to remove."""
    fails: str = ""
    """If set, the request must fail with an error that contains this text. Otherwise it must succeed."""


class RunStep(Step, tag="run", frozen=True, kw_only=True):
    """Starts a new container, as `docker run -d` does."""

    name: str
    """The name of the new container."""
    container: ScenarioContainer
    """The container's node, image and options."""
    fails: str = ""
    """If set, the request must fail with an error that contains this text. Otherwise it must succeed."""


class RemoveStep(Step, tag="remove", frozen=True, kw_only=True):
    """Removes a container, as `docker rm -f` does."""

    container: str
    """The container to remove."""
    fails: str = ""
    """If set, the request must fail with an error that contains this text. Otherwise it must succeed."""


class StopStep(Step, tag="stop", frozen=True, kw_only=True):
    """Stops a container, as `docker stop` does."""

    container: str
    """The container to stop."""


class ConnectStep(Step, tag="connect", frozen=True, kw_only=True):
    """Connects a container to a network, as `docker network connect` does."""

    container: str
    """The container to connect."""
    network: str
    """The network that the container joins."""
    fails: str = ""
    """If set, the request must fail with an error that contains this text. Otherwise it must succeed."""


class DisconnectStep(Step, tag="disconnect", frozen=True, kw_only=True):
    """Disconnects a container from a network, as `docker network disconnect` does."""

    container: str
    """The container to disconnect."""
    network: str
    """The network that the container leaves."""
    fails: str = ""
    """If set, the request must fail with an error that contains this text. Otherwise it must succeed."""


class WaitStep(Step, tag="wait", frozen=True, kw_only=True):
    """Pauses the timeline until a `watch` command gives a certain answer, as in `until: role=master`."""

    until: str
    """What to wait for. `WATCH=ANSWER` waits until the named watch gives that answer, and `write` waits until
    your system confirms a new write. `failover` ignores the writes of clients that are cut off or paused."""
    containers: tuple[str, ...] = ()
    """The containers whose answers count. By default, all containers of the watch are asked."""
    count: int | None = None
    """The exact number of containers that must give the answer. By default, at least one must give it."""
    within: Seconds = seconds(60.0)
    """How long to wait before the step fails."""
    optional: bool = False
    """If true, a timeout does not fail the run, and the timeline continues. The `wait` steps that `chaos`
    generates use this option."""


if TYPE_CHECKING:
    AnyStep: TypeAlias = Step
else:  # msgspec chooses one of these by its tag
    _groups = (FaultStep, LifecycleStep, SwarmStep)
    _others = (kind for kind in Step.__subclasses__() if kind not in _groups)
    AnyStep = Union[(*FAULT_STEPS, *LifecycleStep.__subclasses__(), *_others, *SwarmStep.__subclasses__())]


class Scenario(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One scenario file."""

    title: str
    """The name of the scenario in summaries and reports. The default is the name of its file."""
    about: str = ""
    """A longer description, for the report."""
    nodes: int = 3
    """The number of hosts: node-1, node-2 and so on."""
    compose: str | tuple[str, ...] = ""
    """A Compose file, a list of files that Compose merges, or a folder in which Compose finds its files. The
    services become containers of this scenario. Shoal also adds a helper container named `client`."""
    place: dict[str, str | tuple[str, ...]] = {}
    """Assigns each Compose service or replica to a node. The default is node-1. If a service is given a list
    of nodes, its replicas are spread over them round-robin."""
    idle: tuple[str, ...] = ()
    """Compose services whose containers start without their own program, so that `exec` steps can run tests
    in them. They start even if they have a profile."""
    variables: dict[str, tuple[str | int | float | bool, ...]] = {}
    """The possible values of each variable in the Compose file. The seed chooses one value per variable."""
    data: dict[str, Folders] = {}
    """The data folders of each Compose service, in the same format as a container's `data` key."""
    installed: bool | None = None
    """With true, the files of the first start reach the disk before the first fault, as in a system that was
    installed some time ago. By default, this holds only with `chaos`, for seven seeds in eight."""
    networks: dict[str, ScenarioNetwork] = {}
    """The networks that exist before the timeline starts."""
    containers: dict[str, ScenarioContainer] = {}
    """The containers that run before the timeline starts."""
    services: dict[str, ScenarioService] = {}
    """The services that run before the timeline starts."""
    setup: tuple[ScenarioSetup, ...] = ()
    """Commands that run once all containers are up, before the clients and the timeline start."""
    traffic: tuple[ScenarioTraffic, ...] = ()
    """Requests and workloads that run during the whole timeline."""
    watch: dict[str, ScenarioWatch] = {}
    """Commands that run repeatedly. A step can target a container by its answer, as in `role=master`."""
    chaos: tuple[ScenarioChaos, ...] = ()
    """Random faults, which the seed adds to the timeline."""
    timeline: tuple[AnyStep, ...] = ()
    """The actions, faults and expectations of the scenario, each with the time at which it happens."""
    finding: SavedFinding | None = None
    """A finding of `shoal try` to check again. The timeline then holds only the command of the tests."""
    judge: tuple[ScenarioRule, ...] = ()
    """Rules for the output of containers, which are checked at the end."""
    invariants: tuple[str, ...] = ()
    """The consistency rules of Shoal's swarm to check, such as that no two containers have the same address.
    By default, all are checked. `shoal scenario list-invariants` lists them."""
    lasts: Seconds = seconds(0.0)
    """The duration of the timeline, after which your system gets time to recover. With 0s, the timeline ends
    once the last step and the last fault are over."""
    recovery: Seconds = seconds(15.0)
    """How long the swarm may take to recover after the last fault. The swarm has recovered when every node is
    up to date with the shared state in etcd, and containers in the same overlay network reach each other. If
    a host stays down, Shoal adds the time that the host's etcd lease takes to expire."""
    settle: Seconds | None = None
    """How long your system gets to recover after the timeline. The default is 30s. If a `traffic` entry sets
    a longer `settle` time, the longest such time becomes the default."""
    may_crash: Allowance = False
    """The containers or services that are allowed to die from a signal, or to exit with an error that no
    fault explains. Write true to allow this for all of them."""
    may_exit: Allowance = True
    """The containers or services that are allowed to exit because of a fault, provided that they come back.
    Write false to forbid such exits."""
    may_panic: Allowance | None = None
    """The containers or services for which `may_exit` also covers a panic, a failed assertion or an uncaught
    exception. The default is false under the common recipe of `chaos`, and true otherwise."""
    may_stay_down: Allowance = False
    """The containers or services that need not be up and healthy after the faults. True exempts them all."""
    accept: tuple[str, ...] = ()
    """The ids of known failures, which do not fail a run. The option `--accept` adds to them."""
    spare: tuple[str, ...] = ()
    """The crash points that sweeps leave out, such as `after create /data/pid`, and the ids of the random
    faults that do not happen. Shoal adds to them when it plays a seed again after an accepted failure."""
    settings: dict[str, str] = {}
    """Settings that apply to every node. Write each value as a string, as in `{lease_s: "3"}`. `python -m
    shoal.node --help` lists them."""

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
