"""Checks that the programs which a scenario is about have run. A rule holds for nobody, too."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from shoal.judge.verdict import Verdict
from shoal.scenario import model
from shoal.scenario.containers import Program as Spec
from shoal.scenario.services import ScenarioService
from shoal.scenario.swarm_steps import CreateServiceStep
from shoal.scenario.transcript import Printed, Program


def never_started(scenario: model.Scenario, printed: Printed) -> Verdict:
    """Return undecided if a container that is named, or a program under test, has not started.

    Under test are the user's own programs, and all that a rule applies to.
    """
    ran = {program.container for program in printed.programs}
    missing = [f"{part} names {name}, which never ran" for part, name in _named(scenario) if name not in ran]
    specs = dict(_specs(scenario))
    tested = {name for name, spec in specs.items() if spec.files}
    for rule in scenario.judge:
        tested.update(
            rule.containers or (*specs, *(one.service or one.container for one in printed.programs))
        )
    services = {program.service for program in printed.programs}
    missing += [
        f"no task of the service {name} ever ran"
        for name, spec in specs.items()
        if isinstance(spec, ScenarioService) and spec.replicas != 0 and name in tested - services
    ]
    if scenario.judge and not printed.programs:
        missing.append("the rules of judge have nothing to judge: no container ever ran")
    if any(not gap.container for gap in printed.gaps):  # then nobody knows what ran
        missing = [str(gap) for gap in printed.gaps if missing and not gap.container]
    return Verdict(undecided=(*dict.fromkeys(missing), *failed_starts(printed.programs, tested)))


def failed_starts(programs: Sequence[Program], names: Collection[str]) -> Iterator[str]:
    """Yield a sentence for each container or service of these whose program never started, or was aborted."""
    for one in programs:
        if one.aborted and (one.service or one.container) in names:
            yield f"the simulation could not run the program of {one.container} to its end: {one.aborted}"
    working = {one.service or one.container for one in programs if not one.failed_start}
    failed = {one.service or one.container: one.failed_start for one in programs}
    for name, reason in failed.items():
        if name in names and name not in working:
            yield f"the program of {name} never started: {reason}"


def _named(scenario: model.Scenario) -> Iterator[tuple[str, str]]:
    """Yield the containers that rules, watches and traffic name, each after the part that names it."""
    yield from (("a rule of judge", name) for rule in scenario.judge for name in rule.containers)
    yield from ((f"watch {key}", name) for key, watch in scenario.watch.items() for name in watch.containers)
    yield from (("traffic", traffic.source) for traffic in scenario.traffic)


def _specs(scenario: model.Scenario) -> Iterator[tuple[str, Spec]]:
    """Yield all containers and services that are meant to start, by name."""
    yield from scenario.containers.items()
    yield from scenario.services.items()
    for step in scenario.timeline:
        if isinstance(step, model.RunStep) and not step.fails:
            yield step.name, step.container
        if isinstance(step, CreateServiceStep) and not step.fails:
            yield step.name, step.service
