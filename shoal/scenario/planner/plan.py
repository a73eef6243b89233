"""Chooses the fault experiments of `shoal try` from the graph of calls between Compose services."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from shoal.node.chaos.faults import PORTS_MAX, Direction, IpProtocol
from shoal.node.chaos.kinds import Flows, Mode
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.results.experiments import TESTS, CallGraph, CallGraphEdge, ExperimentResultRow
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import DelayStep, LoseReplyStep, PartitionStep
from shoal.scenario.schema.values import Seconds

DELAY_S = 0.3
"""A slow link adds this time in each direction."""
WRITES_MAX = 3
"""For how many kinds of write request on each link an experiment drops the reply."""
_UNTIMED: dict[str, Any] = {"at": Seconds(), "lasts": Seconds()}


@dataclass(frozen=True, slots=True)
class Experiment:
    """A planned fault of a Compose service, or of the connection from ``caller`` to that service.

    The start time and duration of ``step`` are filled in when the experiment runs.
    """

    service: str
    fault: str
    step: model.AnyStep
    caller: str = ""
    away: tuple[str, ...] = ()
    """The containers that do not run during the fault."""
    waits_for_job: bool = False
    """Whether the fault begins while the tests run, as soon as the service takes a job."""

    @property
    def blank_result_row(self) -> ExperimentResultRow:
        """The experiment's row in the results, still without an outcome."""
        return ExperimentResultRow(
            service=self.service, caller=self.caller, fault=self.fault, effect="undecided"
        )


def plan_experiments(
    project: DeployableComposeProject,
    graph: CallGraph,
    *,
    jobs: Collection[str],
    chosen: Collection[str],
    tester: str,
    workers: Collection[str] = (),
) -> tuple[list[Experiment], list[str]]:
    """Return the fault experiments, most called services first, and notes on skipped services and links.

    The last four arguments name services: ``jobs`` are one-off services that have exited, ``chosen`` is the
    user's selection (empty for all), ``tester`` runs the tests, and ``workers`` consume a queue.
    """
    callees = [link.callee for link in graph.links if link.caller != TESTS]
    services = sorted(graph.services, key=lambda name: -callees.count(name))
    experiments: list[Experiment] = []
    notes = []
    for service in services:
        if service in jobs:
            notes.append(f"{service} is a job that has ended, so it gets no faults")
            continue
        if service == tester:
            notes.append(f"{service} runs the tests, so it is never frozen or killed")
        elif not chosen or service in chosen:
            experiments += _service_experiments(project, service, is_worker=service in workers)
            if not _has_dynamic_address(project.services_in_dependency_order[service]):
                notes.append(f"{service} gets no new address: it has a fixed one, or none of its own")
            lost_host = _lost_host_experiment(project, service, jobs)
            if tester in lost_host.away:
                notes.append(f"{service} keeps its host, because the tests run there")
            elif all(other.step != lost_host.step for other in experiments):
                experiments.append(lost_host)
        for link in graph.links:
            is_chosen = not chosen or link.caller in chosen or link.callee in chosen
            if link.callee != service or link.caller in (TESTS, *jobs) or not is_chosen:
                continue
            if link.is_used:
                experiments += _link_experiments(project, link)
            else:
                notes.append(f"{link.caller} -> {service} gets no faults: it was idle while the tests ran")
    return experiments, notes


def _service_experiments(
    project: DeployableComposeProject, service: str, *, is_worker: bool
) -> Iterator[Experiment]:
    names = tuple(project.containers_of(service))
    yield Experiment(service, "freeze", model.PauseStep(containers=names, **_UNTIMED), away=names)
    yield Experiment(service, "kill", model.KillStep(containers=names, **_UNTIMED), away=names)
    if is_worker:
        step = model.KillStep(containers=names, **_UNTIMED)
        yield Experiment(service, "kill during a job", step, away=names, waits_for_job=True)
    if names[1:]:
        yield Experiment(
            service, "kill one replica", model.KillStep(container=names[0], **_UNTIMED), away=names[:1]
        )
    if _has_dynamic_address(project.services_in_dependency_order[service]):
        step = model.KillStep(containers=names, new_address=True, **_UNTIMED)
        yield Experiment(service, "new address", step, away=names)


def _has_dynamic_address(service: Mapping[str, Any]) -> bool:
    return any(not (options or {}).get("ipv4_address") for options in service.get("networks", {}).values())


def _lost_host_experiment(
    project: DeployableComposeProject, service: str, jobs: Collection[str]
) -> Experiment:
    host = project.node_of(service)
    there = [
        name
        for name in project.services_in_dependency_order
        if host in project.hosts_of(name) and name not in jobs
    ]
    away = [name for other in there for name, spec in project.containers_of(other).items() if spec.on == host]
    others = ", ".join(name for name in there if name != service)
    fault = f"lose host (with {others})" if others else "lose host"
    return Experiment(service, fault, model.KillStep(node=host, **_UNTIMED), away=tuple(away))


def _link_experiments(project: DeployableComposeProject, link: CallGraphEdge) -> Iterator[Experiment]:
    callers, callees = (tuple(project.containers_of(name)) for name in (link.caller, link.callee))
    # The ports spare the calls that go the other way.
    ports = tuple(sorted({*link.ports, *link.udp_ports}))
    scope = {
        "containers": callers,
        "to": callees,
        "ports": ports if len(ports) <= PORTS_MAX else (),
        **_UNTIMED,
    }

    def experiment(fault: str, step: model.AnyStep) -> Experiment:
        return Experiment(link.callee, fault, step, caller=link.caller)

    yield experiment("slow", DelayStep(delay=Seconds(DELAY_S), **scope))
    yield experiment("drop everything", PartitionStep(**scope))
    if not link.ports:
        return
    scope["protocols"] = (IpProtocol.TCP,)
    # If no connection stays open between two requests, each is reset while it is in use.
    flows = Flows.ESTABLISHED if link.is_kept_open else Flows.PAYLOAD
    yield experiment("reset connections", PartitionStep(mode=Mode.REJECT, flows=flows, **scope))
    yield experiment(
        "lose replies", PartitionStep(flows=Flows.PAYLOAD, direction=Direction.INCOMING, **scope)
    )
    for word in link.writes[:WRITES_MAX]:
        yield experiment(f"lose reply to {word}", LoseReplyStep(request=word, **scope))
