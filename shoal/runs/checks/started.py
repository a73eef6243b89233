"""Checks that a scenario's programs really ran. Otherwise its rules would hold vacuously."""

import re
from collections.abc import Collection, Iterator, Sequence

from shoal.runs.checks.observations import RunObservations
from shoal.scenario.results.outcomes import RUN_IS_COMPLETE, CheckOutcome, Claim
from shoal.scenario.schema import model
from shoal.scenario.schema.containers import ContainerOrServiceSpec as Spec
from shoal.scenario.schema.services import ScenarioService
from shoal.scenario.schema.swarm_steps import CreateServiceStep
from shoal.testbed.transcript import ContainerOutput, MainProcessSummary

SIMPLE_NAME = re.compile(r"(?!node-\d+$)[A-Za-z][\w-]*")
"""Matches a plain container or service name: not an address, a URL, a host, or a name with a domain."""
ERRORS_MAX = 20
HAS_STARTED = "has started"


def check_programs_started(run: RunObservations) -> Iterator[CheckOutcome]:
    """Yield an outcome for each container or service that the scenario tests or refers to."""
    if run.is_cut:  # later steps have started nothing
        return
    scenario, printed = run.scenario, run.output
    tested = _names_under_test(scenario, printed)
    gaps = [str(gap) for gap in printed.gaps if not gap.container]
    for name, reason in _missing_programs(run, tested):
        yield Claim(HAS_STARTED, name).unchecked(*(gaps or [reason]))  # with a gap, nobody knows what ran
    yield from _outcomes_of_starts(printed.programs, tested, run.never_started)
    has_no_time = not (scenario.timeline or scenario.lasts)
    can_break = any(rule.model or rule.at_most is not None for rule in scenario.judge)
    if can_break and has_no_time and any(program.is_running for program in printed.programs):
        yield RUN_IS_COMPLETE.unchecked(
            "the scenario ends at once, while its programs still run: give it steps, or `lasts`"
        )


def _missing_programs(run: RunObservations, tested: set[str]) -> Iterator[tuple[str, str]]:
    """Yield (name, message) for each container or service that the scenario needs, and that never ran."""
    scenario, printed = run.scenario, run.output
    ran = {*run.docker.containers, *(program.container for program in printed.programs)}
    for part, name in _referenced_containers(scenario):
        if name not in ran:
            yield name, f"{part} names {name}, which never ran"
    services = {program.service for program in printed.programs}
    for name, spec in dict(_program_specs(scenario)).items():
        if isinstance(spec, ScenarioService) and spec.replicas != 0 and name in tested - services:
            yield name, f"no task of the service {name} ever ran"
    if scenario.judge and not printed.programs:
        yield "any container", "the rules of judge have nothing to judge: no container ever ran"
    if run.docker.knows_all and not scenario.compose:  # else there are further names
        for name in _unknown_request_targets(scenario, printed):
            yield (
                name,
                f'no container, service or alias has the name "{name}": correct it, or write an address',
            )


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


def _unknown_request_targets(scenario: model.Scenario, printed: ContainerOutput) -> Iterator[str]:
    """Yield each request target that names no container, service or alias.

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
    targets += [name for traffic in scenario.traffic if traffic.may_lose is None for name in traffic.targets]
    for name in targets:
        if SIMPLE_NAME.fullmatch(name) and name.lower() not in map(str.lower, known):
            yield name


def _outcomes_of_starts(
    programs: Sequence[MainProcessSummary], names: Collection[str], never_started: Collection[str]
) -> Iterator[CheckOutcome]:
    """Yield whether each container or service in ``names`` has got beyond its start."""
    working = {program.service or program.container for program in programs if not program.failed_start}
    failed = {program.service or program.container: program.failed_start for program in programs}
    for name, reason in failed.items():
        if name in names:
            claim = Claim(HAS_STARTED, name)
            if name in never_started and name not in working:
                yield claim.unchecked(f"the program of {name} never started: {reason}")
            else:
                yield claim.held()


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
