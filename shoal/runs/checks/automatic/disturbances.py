"""Works out which programs each fault, step and command of a run has touched, and for how long."""

import math
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from signal import Signals
from typing import NamedTuple

from shoal.node.chaos.kinds import Plane
from shoal.node.containers.output_tap import HARMLESS_SIGNALS
from shoal.runs.checks.automatic.facts import CLOCK_ERROR_S, Disturbance, ExpectedEnd, Facts
from shoal.runs.checks.automatic.programs import Program
from shoal.runs.faults.record import Fault
from shoal.scenario.results.result import StepResult
from shoal.scenario.schema import model, swarm_steps
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.fault_steps import ClockSkewStep, PartitionStep
from shoal.scenario.schema.host_fault_steps import StoreMemberLostStep
from shoal.scenario.schema.injections import hosts_parted_from_etcd
from shoal.scenario.schema.step import FaultStep

PlayedStep = tuple[model.AnyStep, StepResult]
TIMEOUT_S_MIN = 1.0
"""A pause that is shorter than this makes nobody give up a connection."""
_PACKET_PLANES = frozenset({Plane.DATA, Plane.CABLE, Plane.CONTAINERS})
_KILL_COMMAND = re.compile(
    r"(?:^|-c |[;&|(\n] *|(?:busybox|xargs|then|do) )(?:\S*/)?(?:p?kill|killall)(?= |$)"
    r"(?: +(?:-s +|--signal[= ]|-)(\w+))?"
)
"""Matches a call of kill, pkill or killall in a command line. The group is its signal or option."""


class ApiRequest(NamedTuple):
    """A request with which a script has changed something through the Engine API."""

    at: float
    what: str
    container: str = ""
    """The name or id of the container that it is about, if any."""
    suspends: str = ""
    """The word "pause", or the network from which it disconnects the container."""
    undone_at: float = math.inf


def disturbance_of_fault(facts: Facts, fault: Fault) -> Disturbance:
    """Return the period and the targets of a fault."""
    step = fault.step
    ended = math.inf if fault.ended is None else fault.ended
    disturbance = Disturbance(what=fault.what, began=fault.began, ended=ended, targets=frozenset())
    if step.is_baseline:
        return disturbance
    match step:
        case StoreMemberLostStep():
            return disturbance
        case FaultStep():
            disturbance = replace(disturbance, breaks_connections=step.breaks_connections())
            outvoted = [share.node for share in fault.shares if share.count and share.count.has_cut_store]
            return _with_targets_of_network_fault(facts, step, outvoted, disturbance)
        case model.LifecycleStep() | model.DiskStep():
            targets = facts.programs_named(step.container) | _programs_on(facts, [step.node])
            takes_down = isinstance(step, model.KillStep | model.RestartStep)
            is_blink = isinstance(step, model.PauseStep) and step.lasts < TIMEOUT_S_MIN
            return replace(
                disturbance, targets=targets, takes_down=takes_down, breaks_connections=not is_blink
            )
        case model.CommandStep():
            may_last = not (step.undo or step.optional)  # the system must outlive the commands of `chaos`
            return replace(disturbance, targets=facts.programs_named(step.container), may_last=may_last)
        case model.DamageStep():
            return replace(disturbance, targets=facts.programs_named(step.container))
    raise AssertionError(f"{type(step).__name__} is no fault")


def disturbances_of_relays(facts: Facts, fault: Fault, disturbance: Disturbance) -> Iterator[Disturbance]:
    """Yield a fault of hosts once more for the users of the routing mesh, whose calls any host may relay."""
    step = fault.step
    hits_host = isinstance(step, model.LifecycleStep) and bool(step.node)
    hits_links = isinstance(step, FaultStep) and not (step.containers or step.to)
    callers = frozenset(contact.caller for contact in facts.contacts if contact.uses_routing_mesh)
    if callers and (hits_host or hits_links):
        yield replace(disturbance, targets=callers, takes_down=False, touches_callees=False)


def _programs_on(facts: Facts, nodes: Sequence[str]) -> frozenset[str]:
    return frozenset(name for name, program in facts.programs.items() if not program.nodes.isdisjoint(nodes))


def _with_targets_of_network_fault(
    facts: Facts, step: FaultStep, outvoted: Sequence[str], disturbance: Disturbance
) -> Disturbance:
    """Add the programs that a fault names as a whole, or else the ends of the used links in its scope.

    ``outvoted`` are the hosts that it has left without a majority of the managers.
    """

    def select(containers: Sequence[str], nodes: Sequence[str]) -> frozenset[str]:
        names = facts.programs_named(*containers) if containers else frozenset(facts.programs)
        if nodes:
            names &= _programs_on(facts, nodes)
        return frozenset(name for name in names if _may_be_in(facts.programs[name], step.networks))

    near, far = select(step.containers, step.on), select(step.to, step.peers)
    if isinstance(step, ClockSkewStep) or (step.containers and not (step.to or step.peers)):
        return replace(disturbance, targets=near)
    sides = [(near, far)]
    if isinstance(step, PartitionStep) and step.groups:
        groups = [select((), nodes) for nodes in step.groups]
        sides = [(group, other) for group in groups for other in groups if other is not group]
    # Once the leases of these hosts end, all others stop sending to them.
    if parted := [*hosts_parted_from_etcd(step), *outvoted]:
        sides.append((select((), parted), select((), ())))
    planes = set(step.planes or step.default_planes())
    acts_within_hosts = not planes.isdisjoint({Plane.CONTAINERS, Plane.NAMES, Plane.PORTS, Plane.BALANCERS})
    targets = set()
    for contact in facts.contacts:
        caller, callee = contact.caller, contact.callee
        ends = {caller, callee}
        is_in_scope = any(ends <= side | other and ends & side and ends & other for side, other in sides)
        crosses_hosts = len(facts.programs[caller].nodes | facts.programs[callee].nodes) > 1
        if is_in_scope and (crosses_hosts or acts_within_hosts):
            targets.add(caller)
            if planes & _PACKET_PLANES and not contact.is_lookup_only:
                targets.add(callee)
    return replace(disturbance, targets=frozenset(targets), touches_callees=False)


def _may_be_in(program: Program, networks: Sequence[str]) -> bool:
    return not (networks and program.networks) or not program.networks.isdisjoint(networks)


def disturbances_of_steps(facts: Facts, steps: Iterable[PlayedStep]) -> list[Disturbance]:
    """Return the disturbances of the steps that are no faults. ``steps`` are in chronological order."""
    disturbances: list[Disturbance] = []
    away: dict[tuple[str, str], Disturbance] = {}

    def take_away(done: StepResult, container: str, network: str = "") -> None:
        targets = facts.programs_named(container) & {container}
        disturbance = Disturbance(
            what=done.what, began=done.began, ended=math.inf, targets=targets, takes_down=not network
        )
        away.setdefault((container, network), disturbance)

    def bring_back(done: StepResult, container: str, network: str = "") -> None:
        if disturbance := away.pop((container, network), None):
            disturbances.append(replace(disturbance, ended=done.ended))

    for step, done in steps:
        match step:
            case model.StopStep() | model.RemoveStep(fails=""):
                take_away(done, step.container)
            case model.DisconnectStep(fails=""):
                take_away(done, step.container, step.network)
            case model.StartStep() | model.RestartStep():
                bring_back(done, step.container)
            case model.RunStep(fails=""):  # the new container has its own networks
                for container, network in list(away):
                    if container == step.name:
                        bring_back(done, container, network)
            case model.ConnectStep(fails=""):
                bring_back(done, step.container, step.network)
            case swarm_steps.SwarmStep(fails=""):
                replaces = isinstance(step, swarm_steps.UpdateServiceStep | swarm_steps.RollbackStep)
                tasks = _tasks_changed_by(facts, step)
                disturbances += _first_stops_after(facts, done.what, done.began, tasks, replaces=replaces)
    for (container, network), disturbance in away.items():
        if network and _reaches_all_peers(facts, container, away.keys()):  # only its connections were lost
            disturbances.append(replace(disturbance, ended=disturbance.began))
        else:
            disturbances.append(disturbance)
    return disturbances


def _reaches_all_peers(facts: Facts, name: str, disconnected: Collection[tuple[str, str]]) -> bool:
    """Return whether a program still shares a network with each container that it talks to.

    ``disconnected`` holds (container, network) for each network that a container has left.
    """

    def networks_of(program: str) -> set[str]:
        return {
            network for network in facts.programs[program].networks if (program, network) not in disconnected
        }

    peers = {contact.callee for contact in facts.calls_of.get(name, ())} | facts.callers_of(frozenset({name}))
    return bool(peers) and all(networks_of(name) & networks_of(peer) for peer in peers)


def _tasks_changed_by(facts: Facts, step: swarm_steps.SwarmStep) -> list[Program]:
    tasks = [program for program in facts.programs.values() if program.swarm_service]
    match step:
        case swarm_steps.UpdateNodeStep() | swarm_steps.RemoveNodeStep():
            return [task for task in tasks if step.node in task.nodes]
        case (
            swarm_steps.UpdateServiceStep()
            | swarm_steps.ScaleStep()
            | swarm_steps.RollbackStep()
            | swarm_steps.RemoveServiceStep()
        ):
            return [task for task in tasks if task.swarm_service == step.service]
    return []


def _first_stops_after(
    facts: Facts, what: str, began: float, programs: Iterable[Program], *, replaces: bool = False
) -> Iterator[Disturbance]:
    """Yield a disturbance for each program that the engine has stopped since a request.

    It is permanent if the program is still down, unless the request ``replaces`` what it stops.
    """
    for program in programs:
        stops = [end for end in program.exits if end.is_stopped and end.at >= began - CLOCK_ERROR_S]
        if stops and not facts.faults_taking_down(program, stops[0]):
            is_gone = stops[0] == program.exits[-1] and not program.is_running
            ended = math.inf if is_gone and not replaces else stops[0].at
            targets = frozenset({program.name})
            yield Disturbance(what=what, began=began, ended=ended, targets=targets, takes_down=True)


def disturbances_of_request(facts: Facts, request: ApiRequest) -> Iterator[Disturbance]:
    """Yield the disturbances of a script's own request: of its container, or else of the swarm's tasks."""
    targets = facts.programs_named(request.container)
    if request.suspends:
        yield Disturbance(what=request.what, began=request.at, ended=request.undone_at, targets=targets)
    if targets:
        programs = [facts.programs[name] for name in sorted(targets)]
    else:
        programs = [program for program in facts.programs.values() if program.swarm_service]
    yield from _first_stops_after(facts, request.what, request.at, programs)


def disturbance_of_command(
    facts: Facts, step: model.ExecStep | model.CommandStep, began: float, ended: float
) -> Disturbance:
    """Return the record of a command that has run in a container."""
    signals = set()
    for option in _KILL_COMMAND.findall(" ".join(step.command)):
        if option.isdecimal():
            signals.add(int(option))
        elif option != "l":  # that only lists the signals
            name = f"SIG{option.upper().removeprefix('SIG')}"
            signals.add(Signals.__members__.get(name, Signals.SIGTERM))
    return Disturbance(
        what=describe_step(step),
        began=began,
        ended=ended,
        targets=frozenset({step.container} & facts.programs.keys()),
        signals=frozenset(signals - {0, Signals.SIGSTOP, Signals.SIGCONT, *HARMLESS_SIGNALS}),
    )


def ends_expected_by(steps: Iterable[PlayedStep]) -> Iterator[ExpectedEnd]:
    """Yield what successful steps have stated about the end of a container, or of a service's tasks."""
    for step, done in steps:
        if isinstance(step, model.ExecStep) and step.code < 0:
            yield ExpectedEnd(step.container, done.ended, f'"{done.what}"', covers_error=False)
        elif isinstance(step, model.ExpectStep):
            has_failed = bool(step.task_error) or step.update not in (None, "updating", "completed")
            if has_failed or step.running == 0:
                yield ExpectedEnd(step.service, done.ended, f'"{done.what}"', covers_error=has_failed)
