"""Checks a lab's conditions on a simulated or live cluster that a student has set up, by hand or script."""

import dataclasses
import math
from collections.abc import Callable, Iterable, Sequence
from ipaddress import ip_network
from typing import Any

from msgspec.structs import asdict, replace

from shoal.course.checks.certain_failures import CertainFailures
from shoal.course.checks.dead_containers import describe_deaths, find_deaths
from shoal.course.checks.packet_looks import command_to_look_at
from shoal.course.checks.tries import DrawnCondition
from shoal.course.grade import ConditionOutcome, failed_condition_verdict, format_value, satisfies_condition
from shoal.course.lab import Condition, DockerInspectFieldSelector, Lab
from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.tracker import DockerClient
from shoal.engines.simulator.cluster.recording import InitialState
from shoal.engines.simulator.stub_gaps import REMEDY
from shoal.judge.verdict import Verdict
from shoal.node.model.gaps import Gap
from shoal.runs.checks.expectations import FailedProbe
from shoal.runs.checks.invariants.catalogue import create_invariants
from shoal.runs.checks.invariants.runner import INTERVAL_S
from shoal.runs.sequence import execute_steps_and_judge, set_up_and_execute_steps
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.gaps import verdict_despite
from shoal.scenario.schema.model import Scenario, fault_duration_of
from shoal.scenario.schema.topology import node_settings_of
from shoal.scenario.schema.values import Seconds
from shoal.system.advice.suggestions import suggested_command
from shoal.testbed.interface import StepFailed, Testbed

VALUE_CHARACTERS_MAX = 200
NOT_STARTED = "The containers of the lab must start with your image."
STACK_LABEL = "com.docker.stack.namespace"


def initial_cluster_state(lab: Lab, seed: int) -> InitialState:
    """Return the initial state of a lab's simulated cluster, the same for student and grader."""
    cluster = lab.cluster
    assert cluster is not None, "only labs of docker commands have a cluster"
    return InitialState(
        seed=seed,
        nodes=cluster.nodes,
        settings=node_settings_of(cluster),
        set_up=scenario_to_yaml(cluster),
        is_sealed=True,
    )


async def check_condition_on_cluster(
    condition: Condition,
    testbed: Testbed,
    certain: CertainFailures | None = None,
    *,
    set_up: Scenario | None = None,
) -> ConditionOutcome:
    """Evaluate one condition of a lab's check on the student's cluster, then heal any injected faults.

    The outcome is undecided if one of Shoal's own nodes crashed, which is not the student's fault. It is also
    undecided if the condition fails after a command was used that the simulator does not support, or holds
    although a part of its own steps had no effect. ``certain`` is None for a cluster that was set up by hand.

    ``set_up`` is started first. Its containers run the student's image, so its failure fails the condition.
    """
    probes: list[FailedProbe] = []
    earlier_gaps = tuple(testbed.gaps())
    try:
        if set_up is not None:
            await set_up_and_execute_steps(set_up, testbed)
    except StepFailed as error:
        if error.facts.is_unknown:
            return ConditionOutcome(Verdict(undecided=(str(error),)))
        verdict, why = failed_condition_verdict(str(error)), NOT_STARTED
    else:
        named = await _with_stack_service_names(condition, testbed)
        verdict, why = await _evaluate_condition(named, testbed, probes.append), ""
    if verdict.findings:
        verdict = await _with_dead_containers(verdict, testbed, names_all=set_up is not None)
    crashes = testbed.collect_new_node_crashes()
    bugs = (finding.sentence for finding in (*verdict.findings, *crashes.findings) if finding.kind == "crash")
    if reasons := (*bugs, *crashes.undecided):
        return ConditionOutcome(Verdict(undecided=reasons))
    verdict = _before_gaps(verdict, testbed.gaps())
    gaps = _take_gaps_of_check(testbed, earlier_gaps)
    if certain is not None:
        outcome = outcome_given_gaps(() if certain.includes(condition, verdict) else gaps, condition, verdict)
    else:
        remedy = f' "{suggested_command("lab run")}" decides this with real programs, where they can run.'
        outcome = outcome_given_gaps(gaps, condition, verdict, remedy)
    return outcome._replace(why=why, look=command_to_look_at(probes[0], condition) if probes else "")


async def _with_dead_containers(verdict: Verdict, testbed: Testbed, *, names_all: bool) -> Verdict:
    """Add the containers that have died to a verdict's first finding.

    A script also runs containers that are meant to end, so the exit code 0 counts only with ``names_all``.
    """
    output = await testbed.read_container_output(others=True)
    deaths = [death for death in find_deaths(output) if names_all or death.exit.is_error]
    first, *others = verdict.findings
    sentence = "\n".join([first.sentence, *describe_deaths(deaths)])
    return dataclasses.replace(verdict, findings=(dataclasses.replace(first, sentence=sentence), *others))


def describe_missing_image(image: str) -> str:
    """Describe the gap that an answer has asked for an image that only a registry can have."""
    return f"the grader has no internet, and the image {image[:VALUE_CHARACTERS_MAX]} is not built in"


def _take_gaps_of_check(testbed: Testbed, earlier: Sequence[Gap]) -> list[Gap]:
    """Return the gaps that matter for the condition that was just played. ``earlier`` were there before it.

    A check observes the cluster itself. So what the answer has asked for in vain cannot ease the check, and
    can only explain a failure. That also holds if the same happens again, as when a task restarts.
    """
    remedies_of_answer = {gap.remedy for gap in earlier if gap.kind == "dropped"}
    gaps = []
    for gap in testbed.gaps():
        if gap.kind != "dropped":
            gaps.append(replace(gap, kind="lacking") if testbed.world == "simulated" else gap)
        elif gap.remedy not in remedies_of_answer:
            gaps.append(gap)
            testbed.gaps().withdraw(gap)  # the next check must not take it for the answer's
    return gaps


def _before_gaps(verdict: Verdict, gaps: Iterable[Gap]) -> Verdict:
    """Return the verdict of a Run as it was before the Run weighed these gaps, as it does for a scenario."""
    causes = set(map(str, gaps))
    excused = [entry for entry in verdict.discounted if entry.cause in causes]
    reasons = causes | {entry.reason for entry in excused}
    return Verdict(
        (*verdict.findings, *(entry.finding for entry in excused)),
        tuple(reason for reason in verdict.undecided if reason not in reasons),
    )


def outcome_given_gaps(
    gaps: Iterable[Gap], condition: Condition, verdict: Verdict, remedy: str = ""
) -> ConditionOutcome:
    """Decide a lab condition's outcome, given what the grader has not done as it was asked."""
    # A check does not share the clock on which a gap has begun.
    timeless = [replace(gap, since=-math.inf) for gap in gaps]
    weighed = verdict_despite(timeless, verdict)
    causes = [gap for gap in timeless if gap.may_cause_failure]
    if verdict or weighed.findings or not causes:
        return ConditionOutcome(weighed)
    seen = verdict.findings[0].sentence if verdict.findings else verdict.undecided[0]
    lacks = "; ".join(gap.what if gap.remedy == REMEDY else str(gap) for gap in causes)
    summary, newline, log = seen.partition("\n")  # a long log must not push the gap out of the feedback
    reason = f"{condition.why} ({summary}) This failure does not count yet, because {lacks}.{remedy}"
    return ConditionOutcome(Verdict(undecided=(reason + newline + log,)), hint=condition.hint)


async def _with_stack_service_names(condition: Condition, testbed: Testbed) -> Condition:
    """Let a condition on the service `web` mean `STACK_web`, because a stack cannot choose the plain name."""
    parts = (condition.inspect, *condition.steps)
    if not any(part and asdict(part).get("service") for part in parts):
        return condition
    listed = await api.try_send(testbed, testbed.node_names()[0], api.services.ls())
    specs = [service.spec for service in listed or ()]
    names = {
        spec.name.removeprefix(f"{stack}_"): spec.name
        for spec in specs
        if (stack := (spec.labels or {}).get(STACK_LABEL))
    } | {spec.name: spec.name for spec in specs}

    def renamed(part: Any) -> Any:
        name = part and asdict(part).get("service")
        return replace(part, service=names[name]) if isinstance(name, str) and name in names else part

    return replace(condition, inspect=renamed(condition.inspect), steps=tuple(map(renamed, condition.steps)))


async def _evaluate_condition(
    condition: Condition, testbed: Testbed, on_failed_probe: Callable[[FailedProbe], None]
) -> Verdict:
    if condition.inspect is not None:
        return await _check_inspected_field(condition, condition.inspect, testbed)
    if names := condition.invariants:  # some violations count only if they persist
        lasts = Seconds(max(invariant.within_s for invariant in create_invariants(names)) + 2 * INTERVAL_S)
        return await execute_steps_and_judge(Scenario(title="", invariants=names, lasts=lasts), testbed)
    steps = tuple(
        replace(step, id=step.id or f"check-{number}") for number, step in enumerate(condition.steps)
    )
    scenario = Scenario(title="", timeline=steps, traffic=condition.traffic, lasts=condition.lasts)
    seed = condition.seed if isinstance(condition, DrawnCondition) else 0
    verdict = await execute_steps_and_judge(scenario, testbed, on_failed_probe, seed)
    if faults := tuple(step.id for step in steps if fault_duration_of(step)):
        await testbed.end_faults(faults)
    return verdict


async def _check_inspected_field(
    condition: Condition, inspection: DockerInspectFieldSelector, testbed: Testbed
) -> Verdict:
    if isinstance(value := await _fetch_inspected_field(inspection, testbed), Verdict):
        return value
    name = inspection.container or inspection.network or inspection.service
    seen = f"{inspection.field} of {name} is {format_value(value)[:VALUE_CHARACTERS_MAX] or 'empty'}"
    if condition.apart_from is not None:
        if isinstance(other := await _fetch_inspected_field(condition.apart_from, testbed), Verdict):
            return other
        if not _are_disjoint_subnets(format_value(value), format_value(other)):
            return failed_condition_verdict(
                f"{seen}, and the other is {format_value(other)[:VALUE_CHARACTERS_MAX] or 'empty'}"
            )
    field = inspection.field.removeprefix(".")
    return Verdict() if satisfies_condition(condition, value) else failed_condition_verdict(seen, field)


def _are_disjoint_subnets(subnet: str, other: str) -> bool:
    try:
        return not ip_network(subnet, strict=False).overlaps(ip_network(other, strict=False))
    except ValueError:
        return False


async def _fetch_inspected_field(inspection: DockerInspectFieldSelector, testbed: Testbed) -> Any:
    """Return a field of `docker inspect`, or a failed Verdict if the request fails."""
    node, name = (
        inspection.on or testbed.node_names()[0],
        inspection.container or inspection.network or inspection.service,
    )
    if inspection.container:
        call = api.containers.inspect(name).whole()
        if not inspection.on:
            await (docker := DockerClient(testbed)).discover_containers()
            node = placed.node if (placed := docker.containers.get(name)) else node
    elif inspection.network:
        call = api.networks.inspect(name).whole()
    else:
        call = api.services.inspect(name).whole()
    try:
        shown = await api.send(testbed, node, call)
    except EngineApiError as error:
        return failed_condition_verdict(f"{node}: {error}")
    value = _value_at_path(shown, inspection.field.removeprefix("."))
    return ", ".join(sorted(value)) if inspection.keys and isinstance(value, dict) else value


def _value_at_path(value: Any, path: str) -> Any:
    """Look up a dotted path such as "Config.Image" in parsed JSON. Return None if it does not exist.

    The final key may itself contain dots, as in "Labels.com.example.tier".
    """
    if isinstance(value, list):
        value = {str(number): item for number, item in enumerate(value)}
    if not isinstance(value, dict):
        return None
    key, _, rest = path.partition(".")
    return value[path] if path in value else _value_at_path(value.get(key), rest)
