"""Finds the mistakes in a parsed lab.yaml, each with the path of its key."""

from collections.abc import Iterator, Sequence

from shoal.course.checks.reasons import required_feedback_keys
from shoal.course.checks.rules import RULES
from shoal.course.checks.searches import find_search_errors
from shoal.course.checks.tries import find_random_fault_errors
from shoal.course.lab import Condition, Lab, LabRunConfig
from shoal.course.loading.image_lab_errors import find_image_lab_errors
from shoal.course.maelstrom import steps
from shoal.course.maelstrom.adversary import POINT_KINDS
from shoal.course.maelstrom.workloads.catalogue import WORKLOADS
from shoal.runs.checks.invariants.catalogue import KINDS
from shoal.scenario.schema.declared import node_names
from shoal.scenario.schema.site_members import takes_sites
from shoal.scenario.validation import limits
from shoal.scenario.validation import problems as validation
from shoal.scenario.validation.problems import Problem
from shoal.scenario.validation.traffic import traffic_problems


def find_cluster_section_errors(lab: Lab) -> Iterator[Problem]:
    if lab.cluster is not None:
        for key, reason in validation.problems(lab.cluster):
            yield ("cluster", *key), reason
        for unused in ("traffic", "watch", "chaos", "judge", "invariants"):
            if getattr(lab.cluster, unused):
                yield ("cluster", unused), f'"{unused}" does nothing while a student works: leave it out'


def find_lab_definition_errors(lab: Lab, functions: Sequence[str]) -> Iterator[Problem]:
    if (lab.cluster is None) == (not lab.runs):
        yield (
            ("title",),
            "a lab has either a cluster, for docker commands, or runs, for a program, or a submission",
        )
    if not lab.checks:
        yield ("checks",), "a lab needs checks, or tests with points"
    yield from find_image_lab_errors(lab)
    earlier: list[str] = []
    for number, check in enumerate(lab.checks):
        if check.name in earlier:
            yield ("checks", number, "name"), "another check has this name"
        for part in ("needs", "after"):
            for name in getattr(check, part):
                if name not in earlier:
                    yield ("checks", number, part), f'no earlier check has the name "{name}"'
        earlier.append(check.name)
        for place, condition in enumerate(check.conditions):
            for reason in (
                *_find_check_condition_errors(lab, condition),
                *_find_missing_feedback_errors(lab, condition),
            ):
                yield ("checks", number, "conditions", place), reason
            for key, reason in find_random_fault_errors(lab, condition):
                yield ("checks", number, "conditions", place, *key), reason
    for name, run in lab.runs.items():
        for key, reason in (
            *_find_run_config_errors(run),
            *find_search_errors(run),
            *_find_rule_errors(run, functions),
        ):
            yield ("runs", name, *key), reason
    for fact in sorted(set(lab.readable).difference(lab.facts)):
        yield ("readable",), f'there is no fact "{fact}": this lab has {", ".join(lab.facts) or "none"}'
    yield from limits.problems(lab)


def _find_missing_feedback_errors(lab: Lab, condition: Condition) -> Iterator[str]:
    if condition.why or condition.test:
        return
    if condition.run not in lab.runs:
        yield '"why" is missing: say which rule is broken if this condition fails'
        return
    for name in required_feedback_keys(condition, lab.runs[condition.run]):
        if name not in lab.promises:
            yield f'a student would get no reason: add "why" here, or "{name}" to the lab\'s promises'


def _find_check_condition_errors(lab: Lab, condition: Condition) -> Iterator[str]:
    kinds = condition.invariants, condition.inspect, condition.fact, condition.run, condition.test
    if sum(map(bool, (condition.steps or condition.traffic, *kinds))) != 1:
        yield "a condition has exactly one of steps, invariants, inspect, fact, run and test"
    if condition.test and lab.tests is None:
        yield 'this condition needs a lab with "tests"'
    if bool(condition.inspect or condition.fact) != (
        condition.equals is not None
        or condition.is_not is not None
        or condition.below is not None
        or bool(condition.contains or condition.apart_from)
    ):
        yield "inspect and fact go together with is, is_not, contains or below"
    if (condition.traffic and not (condition.steps or condition.lasts)) or (
        (condition.without or condition.at_most or condition.at_least) and not condition.run
    ):
        yield "traffic needs steps or for; without, at_most and at_least need a run"
    yield from (
        f"traffic: {reason}" for traffic in condition.traffic for _, reason in traffic_problems(traffic)
    )
    if condition.apart_from and not condition.inspect:
        yield "apart_from needs inspect"
    inspected = [inspection for inspection in (condition.inspect, condition.apart_from) if inspection]
    if any(
        sum(map(bool, (inspection.container, inspection.network, inspection.service))) != 1
        for inspection in inspected
    ):
        yield "inspect names one container, network or service"
    if lab.cluster is None and not (condition.run or condition.fact):
        yield "this condition needs a lab with a cluster"
    sites = lab.cluster.sites if lab.cluster else {}
    hosts = [
        node
        for step in condition.steps
        for _, node in validation.nodes_named_in_step(step)
        if not (node in sites and takes_sites(step))
    ]
    known_hosts: list[str] = []
    if lab.cluster:
        known_hosts = list(node_names(lab.cluster))
    for what, names, known in (
        ("fact", [condition.fact], [*lab.facts]),
        ("run", [condition.run], [*lab.runs]),
        ("invariant", condition.invariants, [kind.name for kind in KINDS]),
        ("host", [inspection.on for inspection in inspected] or hosts, known_hosts),
    ):
        for name in names:
            if name and name not in known:
                yield f'there is no {what} "{name}": this lab has {", ".join(known) or "none"}'


def _find_run_config_errors(run: LabRunConfig) -> Iterator[Problem]:
    if run.workload not in WORKLOADS:
        yield ("workload",), f"write one of {', '.join(WORKLOADS)}"
    if not (run.script or run.time_limit > 0):
        yield (), "nothing happens in this run: add a time_limit or a script"
    if run.nemesis and run.nemesis_interval <= 0:
        yield ("nemesis_interval",), "nemesis_interval must be more than 0s"
    for kind in run.nemesis:
        if kind in (*POINT_KINDS, "hold", "lull") and not run.time_limit:
            yield ("nemesis",), f"{kind} needs a time_limit"
    if run.recovery and (run.script or not run.time_limit):
        yield ("recovery",), "recovery needs a time_limit, and no script"
    if len(run.sizes) >= run.tries:
        yield ("sizes",), f"not all sizes would be played: raise tries to {len(run.sizes) + 1}"
    fewest = min([run.nodes, *(size.nodes for size in run.sizes if size.nodes)])
    known = {f"n{number}" for number in range(1, fewest + 1)}
    for number, step in enumerate(run.script):
        for name in _nodes_named_by(step):
            if name and name not in known:
                yield (
                    ("script", number),
                    f'there is no host "{name}": write one of {", ".join(sorted(known))}',
                )
        if isinstance(step, steps.Question) and step.every <= 0:
            yield ("script", number), "every must be more than 0s"
        if isinstance(step, steps.Find):
            known |= {step.name, f"not-{step.name}", *step.others}
        if isinstance(step, steps.Ask):
            yield from ((("script", number), reason) for reason in _find_ask_step_errors(step))


def _find_rule_errors(run: LabRunConfig, functions: Sequence[str]) -> Iterator[Problem]:
    rules = [("rule", name) for name in run.rule_names]
    for key, name in (*rules, ("requests", run.requests), ("last_requests", run.last_requests)):
        if name and name not in functions:
            yield (key,), f'{RULES} has no function "{name}": it has {", ".join(functions) or "none"}'
    if run.requests and (not run.rule or not run.time_limit or run.workload != LabRunConfig().workload):
        yield ("requests",), "requests needs a rule and a time_limit, and takes the place of a workload"
    if run.last_requests and not run.has_own_requests:
        yield ("last_requests",), "last_requests needs requests"
    if run.observe and not run.rule:
        yield ("observe",), "observe needs a rule"


def _find_ask_step_errors(step: steps.Ask) -> Iterator[str]:
    if step.client and (step.source or step.background or not isinstance(step.body.get("msg_id"), int)):
        yield "client needs a whole number as the msg_id of its body, and neither from nor background"
    if step.rising and not isinstance(step.body.get(step.rising), int):
        yield f'rising needs a whole number in the field "{step.rising}" of the body'
    if step.final and not step.within:
        yield "final needs within"
    if step.background and (step.within or step.lasts or step.times > 1 or step.source or step.or_end):
        yield "a client in the background asks once: leave out within, for, times, from and or_end"


def _nodes_named_by(step: steps.Step) -> Iterator[str]:
    if isinstance(step, steps.NodeStep):
        yield from step.nodes
    if isinstance(step, steps.Partition):
        yield from step.to
    if isinstance(step, steps.Ask):
        yield step.source
