"""Checks a scenario: names must exist, times must be in order, and steps must be possible."""

import re
from collections.abc import Collection, Iterator

from shoal.node.errors import NodeError
from shoal.scenario.results import failure_ids
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import DRAWN_ID_PREFIX, ScenarioChaos
from shoal.scenario.schema.containers import ContainerOrServiceSpec
from shoal.scenario.schema.declared import container_specs_for_targets, is_python, node_names
from shoal.scenario.schema.fault_steps import ClockSkewStep, PartitionStep
from shoal.scenario.schema.host_fault_steps import StoreMemberLostStep
from shoal.scenario.schema.injections import fault_injection_requests
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_ends_of
from shoal.scenario.schema.roles import is_role, listed_candidates, roles_of
from shoal.scenario.schema.rules import rule_problems
from shoal.scenario.schema.services import ScenarioService
from shoal.scenario.schema.site_members import site_names, with_site_members
from shoal.scenario.schema.step import FaultStep, with_default_id
from shoal.scenario.schema.step_keys import StepWithContainer, crash_point_of, service_of
from shoal.scenario.schema.swarm_steps import CreateServiceStep, RemoveNodeStep, SwarmStep, UpdateNodeStep
from shoal.scenario.schema.targets import has_several_targets
from shoal.scenario.schema.topology import topology_of
from shoal.scenario.schema.variables import variable_problems
from shoal.scenario.validation import limits
from shoal.scenario.validation.background import traffic_and_watch_problems, unknown_exempted_name_problems
from shoal.scenario.validation.data_folders import (
    data_folder_problems,
    disk_fault_targets,
    targets_without_data_folders,
)
from shoal.scenario.validation.faults import chaos_problems, step_problems
from shoal.scenario.validation.figures import figure_name_problems
from shoal.scenario.validation.needs import simulator_problems
from shoal.scenario.validation.saved_finding import finding_problems

_SERVICE_PORT = re.compile(r"(\d{1,5}:)?\d{1,5}(/(tcp|udp|sctp))?")

type Key = limits.Key
type Problem = limits.Problem


def problems(scenario: Scenario) -> Iterator[Problem]:
    """Validate a scenario, and yield (path in the file, message) for each error.

    The order matters, because only the first error is shown to the user.
    """
    if not 1 <= scenario.nodes <= model.NODES_MAX:
        yield ("nodes",), f"a scenario has 1 to {model.NODES_MAX} hosts, not {scenario.nodes}"
        return
    if not scenario.compose:  # else only Compose knows the names: see project.py
        if scenario.restart_on_failure:
            yield ("restart_on_failure",), "it names the services of a project: add compose"
        if scenario.place:
            yield ("place",), "it places the services of a project: add compose"
        yield from _UndefinedNameChecker(scenario).find_name_errors()
    yield from finding_problems(scenario)
    yield from variable_problems(scenario)
    yield from _timing_problems(scenario)
    yield from traffic_and_watch_problems(scenario)
    yield from _lifecycle_problems(scenario)
    yield from _heal_problems(scenario)
    yield from _disk_fault_problems(scenario)
    yield from figure_name_problems(scenario)
    yield from limits.problems(scenario)
    yield from acceptance_problems(scenario)


def acceptance_problems(scenario: Scenario) -> Iterator[Problem]:
    """Yield a problem for each entry of `accept` that cannot be the id of a failure of this scenario."""
    for number, text in enumerate(scenario.accept):
        if scenario.finding is not None:
            yield ("accept", number), "a saved finding checks one failure, so it can accept none"
        elif not failure_ids.ID.fullmatch(text):
            yield ("accept", number), f'"{text}" is no id of a failure: copy one from the output'


class _UndefinedNameChecker:
    """Checks that every node, network, container and service that a scenario refers to is defined."""

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self._nodes = node_names(scenario)
        self._topology = topology_of(scenario)
        self._networks = {*scenario.networks, "bridge", "host", "none"}
        self._containers = set(scenario.containers)
        self._services = set(scenario.services)
        self._homes = {name: {container.on} for name, container in scenario.containers.items()}
        for step in scenario.timeline:
            if isinstance(step, model.CreateNetworkStep):
                self._networks.add(step.name)
            if isinstance(step, CreateServiceStep):
                self._services.add(step.name)
            if isinstance(step, model.RunStep):
                self._containers.add(step.name)
                self._homes.setdefault(step.name, set()).add(step.container.on)

    def find_name_errors(self) -> Iterator[Problem]:
        scenario = self._scenario
        for name, network in scenario.networks.items():
            yield from self._check_names(("networks", name, "on"), network.on, self._nodes, "host")
        for name, container in scenario.containers.items():
            yield from self._check_name(("containers", name, "on"), container.on, self._nodes, "host")
            yield from self._check_program(("containers", name), container)
        for name, service in scenario.services.items():
            yield from self._check_service(("services", name), service)
        for number, traffic in enumerate(scenario.traffic):
            yield from self._check_names(
                ("traffic", number, "from"), traffic.source_containers, self._containers, "container"
            )
        for number, setup in enumerate(scenario.setup):
            yield from self._check_names(
                ("setup", number, "containers"), setup.containers, self._containers, "container"
            )
            if not (setup.containers and setup.command):
                yield ("setup", number), "it does nothing: write its containers, and its command"
        for name, watch in scenario.watch.items():
            yield from self._check_names(
                ("watch", name, "containers"), watch.containers, self._containers, "container"
            )
        for number, rule in enumerate(scenario.judge):
            yield from self._check_names(
                ("judge", number, "containers"), rule.containers, self._containers, "container"
            )
            for reason in rule_problems(rule):
                yield ("judge", number), reason
        yield from unknown_exempted_name_problems(scenario, self._containers | self._services)
        for number, chaos in enumerate(scenario.chaos):
            yield from self._check_chaos(("chaos", number), chaos)
        for number, step in enumerate(scenario.timeline):
            yield from self._check_step(("timeline", number), step)

    def _check_program(self, key: Key, program: ContainerOrServiceSpec) -> Iterator[Problem]:
        if program.network:
            yield from self._check_name((*key, "network"), program.network, self._networks, "network")
        yield from self._check_names((*key, "networks"), program.networks, self._networks, "network")
        if program.network and program.networks:
            yield (*key, "networks"), "say either network or networks"

    def _check_service(self, key: Key, service: ScenarioService) -> Iterator[Problem]:
        yield from self._check_program(key, service)
        if service.mode == "global" and service.replicas is not None:
            yield (*key, "replicas"), "a global service runs once on each host: leave out replicas"
        for number, port in enumerate(service.publish):
            if not _SERVICE_PORT.fullmatch(port):
                yield (*key, "publish", number), f'"{port}" is no port of a service: write it as in 8080:80'

    def _check_step(self, key: Key, step: model.AnyStep) -> Iterator[Problem]:
        for path, node in nodes_named_in_step(step):
            if node not in site_names(self._topology):
                yield from self._check_name((*key, *path), node, self._nodes, "host")
            elif not isinstance(step, FaultStep):
                yield (*key, *path), f'"{node}" is a site, and this step needs a host: name one of its hosts'
        yield from step_problems(step, key)
        if isinstance(step, model.LifecycleStep) and has_several_targets(step):
            yield from self._check_names((*key, "containers"), step.containers, self._containers, "container")
        elif isinstance(step, model.LifecycleStep | model.DiskStep):
            yield from self._check_target(key, step)
        elif isinstance(step, StepWithContainer) and not model.is_local_exec_step(step):
            yield from self._check_name((*key, "container"), step.container, self._containers, "container")
        if isinstance(step, model.RunStep):
            yield from self._check_program((*key, "container"), step.container)
        if isinstance(step, CreateServiceStep):
            yield from self._check_service((*key, "service"), step.service)
        elif service := service_of(step):
            yield from self._check_name((*key, "service"), service, self._services, "service")
        if isinstance(step, (model.ConnectStep, model.DisconnectStep)):
            yield from self._check_name((*key, "network"), step.network, self._networks, "network")
        if isinstance(step, model.ExpectStep):
            yield from expectation_problems(step, key)
            if step.source:
                yield from self._check_name((*key, "from"), step.source, self._containers, "container")
        if isinstance(step, FaultStep):
            yield from self._check_fault(key, step)
        if isinstance(step, model.DiskStep) and step.delay is None and not step.injected_errno:
            yield key, "it does nothing: add delay or full, or failing"
        if isinstance(step, model.DiskStep) and step.full and step.failing:
            yield key, "a call has one error: say either full or failing"

    def _check_target(self, key: Key, step: model.LifecycleStep | model.DiskStep) -> Iterator[Problem]:
        if bool(step.node) == bool(step.container):
            yield key, "this step needs either a node or a container"
        elif step.container:
            yield from self._check_name((*key, "container"), step.container, self._containers, "container")
        elif isinstance(step, model.RestartStep) and step.loses_files:
            yield (*key, "loses_files"), "only a container can lose its files: write container, not node"

    def _check_chaos(self, key: Key, chaos: ScenarioChaos) -> Iterator[Problem]:
        yield from self._check_names((*key, "nodes"), chaos.nodes, self._nodes, "host")
        yield from self._check_names((*key, "containers"), chaos.containers, self._containers, "container")
        yield from self._check_names(
            (*key, "coordinators"), chaos.coordinators, self._containers, "container"
        )
        if chaos.runs_in:
            yield from self._check_name((*key, "runs_in"), chaos.runs_in, self._containers, "container")
        yield from chaos_problems(chaos, self._scenario, key)

    def _check_fault(self, key: Key, step: FaultStep) -> Iterator[Problem]:
        if isinstance(step, PartitionStep):
            if step.groups and (step.on or step.peers):
                yield key, "a partition has either groups, or on and peers"
            if step.one_way and len(step.groups) < 2:
                yield (*key, "one_way"), "a one-way partition needs two groups"
            if not step.id.startswith(
                DRAWN_ID_PREFIX
            ):  # `chaos` takes these names from `to`, which can be aliases
                yield from self._check_names(
                    (*key, "except"), step.spared or (), self._containers, "container"
                )
        if isinstance(step, ClockSkewStep) and step.rate == 1 and not step.offset:
            yield key, "it does nothing: add rate or offset"
        if isinstance(step, StoreMemberLostStep):
            return  # this affects the store, not a node
        yield from self._check_names((*key, "containers"), step.containers, self._containers, "container")
        yield from self._check_names((*key, "to"), step.to, self._containers, "container")
        anywhere = dict.fromkeys(step.containers, (*self._nodes, *step.on))
        try:
            aimed = with_site_members(step, self._topology)
            list(fault_injection_requests(aimed, self._nodes, anywhere if roles_of(step) else self._homes))
        except NodeError as error:
            yield key, str(error)

    def _check_name(self, key: Key, name: str, known: Collection[str], what: str) -> Iterator[Problem]:
        if is_role(name):
            for candidate in listed_candidates(name, self._scenario.watch):
                if candidate not in known:
                    yield key, f'there is no {what} "{candidate}" in this scenario'
        may_be_role = key[0] in ("timeline", "chaos") and what in ("container", "host")
        if name not in known and not (may_be_role and is_role(name) and key[2:] != ("container", "on")):
            sites = f", whose sites are {', '.join(self._scenario.sites)}" if self._scenario.sites else ""
            yield key, f'there is no {what} "{name}" in this scenario{sites if what == "host" else ""}'

    def _check_names(
        self, key: Key, names: tuple[str, ...], known: Collection[str], what: str
    ) -> Iterator[Problem]:
        for number, name in enumerate(names):
            yield from self._check_name((*key, number), name, known, what)


def expectation_problems(step: model.ExpectStep, key: Key = ()) -> Iterator[Problem]:
    """Validate an `expect` step, and yield (path, error message) for each missing or invalid key."""
    asks = step.reachable is not None or step.resolves or step.fetches or step.throughput
    if asks and not step.source:
        yield key, "this expectation needs a container that it is checked from: add from"
    if (step.reachable is not None or step.throughput) and not step.to:
        yield key, "this expectation needs a target: add to"
    if step.fetches:
        yield from (((*key, name), message) for name, message in step.http_request.validation_errors())
    else:
        for name in step.http_request.explicit_option_names:
            yield (*key, name), f'"{name}" belongs to an HTTP request: add fetches'
    about_service = (step.running is not None, step.on is not None, step.update is not None)
    if (any(about_service) or step.task_error) and not step.service:
        yield key, "this expectation needs the name of a service: add service"
    asks = asks or any(about_service) or step.task_error
    if not (asks or step.converged or step.no_drops or step.drops):
        yield (
            key,
            "it expects nothing: add reachable, resolves, fetches, throughput, converged or no_drops",
        )


def nodes_named_in_step(step: model.AnyStep) -> Iterator[tuple[Key, str]]:
    """Yield the name of every node that a step mentions, with the path to it."""
    match step:
        case FaultStep():
            yield from ((("on", number), name) for number, name in enumerate(step.on))
            yield from ((("peers", number), name) for number, name in enumerate(step.peers))
            if isinstance(step, PartitionStep):
                for number, group in enumerate(step.groups):
                    yield from ((("groups", number, place), name) for place, name in enumerate(group))
        case model.LifecycleStep(nodes=tuple(names)) if names:
            yield from ((("nodes", number), name) for number, name in enumerate(names))
        case model.LifecycleStep(node=node) | model.DiskStep(node=node) if node:
            yield ("node",), node
        case model.CreateNetworkStep() | model.RemoveNetworkStep():
            yield ("on",), step.on
        case model.RunStep():
            yield ("container", "on"), step.container.on
        case model.ExpectStep():
            yield from ((("on", number), name) for number, name in enumerate(step.on or ()))
        case SwarmStep():
            if step.on:
                yield ("on",), step.on
            if isinstance(step, UpdateNodeStep | RemoveNodeStep):
                yield ("node",), step.node


def _timing_problems(scenario: Scenario) -> Iterator[Problem]:
    if len(scenario.timeline) > model.STEPS_MAX:
        yield ("timeline",), f"a timeline has at most {model.STEPS_MAX} steps"
    before, ends = 0.0, planned_ends_of(scenario.timeline)
    for number, step in enumerate(scenario.timeline):
        key = ("timeline", number, "at")
        if step.at < 0:
            yield key, "nothing happens before the start: a time is 0s or later"
        if step.at < before:
            yield key, f"the timeline goes forward: the step before this one is at {before:g} s"
        if step.at > model.DURATION_S_MAX:
            yield key, f"a scenario lasts at most {model.DURATION_S_MAX:g} s"
        before = step.at
        if isinstance(step, FaultStep) and 0 < scenario.lasts < ends[number]:
            yield (
                ("timeline", number, "for"),
                f"this fault would outlive the scenario, which lasts {scenario.lasts:g} s",
            )
    if scenario.lasts and before > scenario.lasts:
        yield ("lasts",), f"the scenario ends before its last step, which is at {before:g} s"


def _lifecycle_problems(scenario: Scenario) -> Iterator[Problem]:
    """Check that only running nodes are killed, and only dead nodes are started."""
    dead: set[str] = set()
    frozen_until: dict[str, float] = {}
    is_known = True  # who is dead
    ends = planned_ends_of(scenario.timeline)
    for number, step in enumerate(scenario.timeline):
        key = ("timeline", number)
        if not isinstance(step, model.LifecycleStep) or crash_point_of(step):
            continue
        if is_role(step.target_name) or has_several_targets(step):
            is_known &= not isinstance(step, model.KillStep) or bool(step.lasts)
            if isinstance(step, model.StartStep):
                dead.clear()
            continue
        node = step.target_name
        if isinstance(step, model.StartStep):
            if node not in dead and step.node and is_known:  # a container can end by itself
                yield key, f"{node} is not down at that time: nothing is to be started"
            dead.discard(node)
            continue
        if node in dead:
            yield key, f"{node} is down at that time"
        if frozen_until.get(node, 0.0) > step.at:
            yield key, f"{node} is frozen or down until {frozen_until[node]:g} s"
        if isinstance(step, model.KillStep) and not step.lasts:
            dead.add(node)
        else:
            frozen_until[node] = ends[number]


def _heal_problems(scenario: Scenario) -> Iterator[Problem]:
    """Check that `heal` names only faults that come before it."""
    known: set[str] = set()
    for number, step in enumerate(scenario.timeline):
        if model.fault_duration_of(step):
            known.add(with_default_id(step, number).id)
        if not isinstance(step, model.HealStep):
            continue
        for identity in step.ids:
            if identity not in known:
                yield ("timeline", number, "ids"), f'no fault before this step has the id "{identity}"'


def _disk_fault_problems(scenario: Scenario) -> Iterator[Problem]:
    """Yield (path, message) for each invalid data folder, and each disk fault that no engine can apply."""
    needs_live = next(simulator_problems(scenario, "remove one of the two"), None)
    yield from data_folder_problems(scenario)
    first_keys: dict[tuple[tuple[str, ...], tuple[str, ...]], Key] = {}
    for key, nodes, containers in disk_fault_targets(scenario):
        first_keys.setdefault((nodes, containers), key)  # each check reads the whole timeline
    for (nodes, containers), key in first_keys.items():
        if not (where := ", ".join(targets_without_data_folders(scenario, nodes, containers))):
            continue
        if needs_live is not None:
            yield key, f"real programs notice a disk's faults only in `data` folders, and {where} has none"
        elif not any(map(is_python, container_specs_for_targets(scenario, nodes, containers))):
            yield (
                key,
                f"only `data` folders and the image python notice a disk's faults, and {where} has none",
            )
