"""Checks that a scenario's programs really ran. Otherwise its rules would hold vacuously."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.evidence import RunObservations
from shoal.scenario.schema import model
from shoal.scenario.schema.containers import ContainerOrServiceSpec as Spec
from shoal.scenario.schema.services import ScenarioService
from shoal.scenario.schema.swarm_steps import CreateServiceStep
from shoal.scenario.worlds.transcript import ContainerOutput, MainProcessSummary

SIMPLE_NAME = re.compile(r"(?!node-\d+$)[A-Za-z][\w-]*")
"""Matches a plain container or service name: not an address, a URL, a host, or a name with a domain."""
ERRORS_MAX = 20


def check_programs_started(run: RunObservations) -> Verdict:
    """Return an undecided verdict if a container that the scenario tests or refers to never started."""
    if run.is_cut:  # later steps have started nothing
        return Verdict()
    scenario, printed = run.scenario, run.output
    ran = {*run.docker.containers, *(program.container for program in printed.programs)}
    missing = [
        f"{part} names {name}, which never ran"
        for part, name in _referenced_containers(scenario)
        if name not in ran
    ]
    specs = dict(_program_specs(scenario))
    tested = _names_under_test(scenario, printed) - {*run.seen_exits}
    tested -= {finding.subject for finding in run.automatic.findings}
    services = {program.service for program in printed.programs}
    missing += [
        f"no task of the service {name} ever ran"
        for name, spec in specs.items()
        if isinstance(spec, ScenarioService) and spec.replicas != 0 and name in tested - services
    ]
    if scenario.judge and not printed.programs:
        missing.append("the rules of judge have nothing to judge: no container ever ran")
    if run.docker.knows_all and not scenario.compose:  # else there are further names
        missing += _describe_unknown_request_targets(scenario, printed)
    has_no_time = not (scenario.timeline or scenario.lasts)
    can_break = any(rule.model or rule.at_most is not None for rule in scenario.judge)
    if can_break and has_no_time and any(program.is_running for program in printed.programs):
        missing.append("the scenario ends at once, while its programs still run: give it steps, or `lasts`")
    if any(not gap.container for gap in printed.gaps):  # then nobody knows what ran
        missing = [str(gap) for gap in printed.gaps if missing and not gap.container]
    return Verdict(undecided=(*dict.fromkeys(missing), *_failed_starts(printed.programs, tested)))


def describe_error_exits(scenario: model.Scenario, printed: ContainerOutput) -> tuple[str, ...]:
    """Return a message for each program under test that started properly, and later exited with an error."""
    tested = _names_under_test(scenario, printed)
    return tuple(
        f"{program.container} ended with {program.error}"
        for program in printed.programs
        if program.error and not program.failed_start and (program.service or program.container) in tested
    )[:ERRORS_MAX]


def has_user_programs_under_test(scenario: model.Scenario) -> bool:
    """Return whether a scenario tests programs of the user, and not only Shoal's swarm."""
    is_judged = (
        scenario.compose
        or scenario.judge
        or scenario.watch
        or any(traffic.model for traffic in scenario.traffic)
    )
    return bool(is_judged) or any(spec.runs_user_program for _, spec in _program_specs(scenario))


def _names_under_test(scenario: model.Scenario, printed: ContainerOutput) -> set[str]:
    """Return the names of the containers and services that run the user's files, or have a `judge` rule."""
    specs = dict(_program_specs(scenario))
    tested = {name for name, spec in specs.items() if spec.files}
    for rule in scenario.judge:
        tested.update(
            rule.containers
            or (*specs, *(program.service or program.container for program in printed.programs))
        )
    return tested


def _describe_unknown_request_targets(scenario: model.Scenario, printed: ContainerOutput) -> Iterator[str]:
    """Yield a message for each request target that names no container, service or alias.

    Only requests that are allowed to fail are checked, because a typo in their target would go unnoticed.
    """
    steps = scenario.timeline
    known = {
        "localhost",
        *(name for program in printed.programs for name in (program.container, program.service)),
    }
    for name, spec in _program_specs(scenario, with_refused=True):
        known.update((name, *getattr(spec, "aliases", ())))
    targets = [step.to for step in steps if isinstance(step, model.ExpectStep) and step.reachable is False]
    for name in (*targets, *(traffic.to for traffic in scenario.traffic if traffic.may_lose is None)):
        if SIMPLE_NAME.fullmatch(name) and name.lower() not in map(str.lower, known):
            yield f'no container, service or alias has the name "{name}": correct it, or write an address'


def _failed_starts(programs: Sequence[MainProcessSummary], names: Collection[str]) -> Iterator[str]:
    """Yield a message for each container or service in ``names`` that failed to start, or was aborted."""
    for program in programs:
        if program.aborted and (program.service or program.container) in names:
            yield (
                f"the simulation could not run the program of {program.container} to its end: "
                f"{program.aborted}"
            )
    working = {program.service or program.container for program in programs if not program.failed_start}
    failed = {program.service or program.container: program.failed_start for program in programs}
    for name, reason in failed.items():
        if name in names and name not in working:
            yield f"the program of {name} never started: {reason}"


def _referenced_containers(scenario: model.Scenario) -> Iterator[tuple[str, str]]:
    """Yield (part of the scenario, container) for each container that a rule, watch or traffic names."""
    yield from (("a rule of judge", name) for rule in scenario.judge for name in rule.containers)
    yield from ((f"watch {key}", name) for key, watch in scenario.watch.items() for name in watch.containers)
    yield from (("traffic", name) for traffic in scenario.traffic for name in traffic.source_containers)


def _program_specs(scenario: model.Scenario, *, with_refused: bool = False) -> Iterator[tuple[str, Spec]]:
    """Yield all containers and services that are meant to start, by name."""
    yield from scenario.containers.items()
    yield from scenario.services.items()
    for step in scenario.timeline:
        if isinstance(step, model.RunStep) and (with_refused or not step.fails):
            yield step.name, step.container
        if isinstance(step, CreateServiceStep) and (with_refused or not step.fails):
            yield step.name, step.service
