"""Turns a finding into a scenario, and the repetition of its experiments into that scenario's outcome."""

import math
import re
from collections.abc import Sequence

from msgspec.structs import replace

from shoal.judge.verdict import Finding
from shoal.scenario.results.outcomes import CheckOutcome, Claim
from shoal.scenario.schema import model
from shoal.scenario.schema.background import SETTLE_S
from shoal.scenario.schema.saved_finding import ANY_FAILURE, SavedFinding
from shoal.scenario.schema.values import Seconds
from shoal.system.advice.suggestions import suggested_command
from shoal.testbed.interface import Unsupported
from shoal.trial.judge.kinds import BROKEN_KINDS
from shoal.trial.labels import for_display
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.result import TESTS, TryCommandResult

_NAME = re.compile(r"(?:(?P<caller>\S+) -> )?(?P<services>[^:]+): (?P<fault>.+)")
_OF_WHOLE_LINKS = (Method.SLOW, Method.DROP, Method.RESET, Method.LOSE_REPLIES)
_OF_KEPT_CONNECTIONS = (Method.LATE_REPLY, Method.RESET, Method.DROP_IDLE, Method.FIRST_RECONNECTION)
_LOST_CALLS = (Method.LOSE_REQUEST, Method.LOSE_ONCE, Method.LOSE_SILENTLY)
"""They stand for each other, since a repair can make a sender wait for a reply."""
_WORSE_KINDS = {"repeated-job": ("lost-job",), "half-done": ("false-success",)}
"""What a wrong repair makes of a finding."""
_SAME_CAUSE: tuple[tuple[str, ...], ...] = ((*BROKEN_KINDS, "lasting-damage"), ("crash", "hidden-exit"))


def scenario_of_finding(
    base: model.Scenario, options: TryCommandOptions, finding: SavedFinding, title: str, container: str
) -> model.Scenario:
    """Return the scenario that asserts a finding. ``container`` runs the tests, or is "" for this machine."""
    tests = model.ExecStep(at=Seconds(), command=options.command, container=container)
    if not container:
        tests = replace(tests, local=True, folder=options.folder)
    return replace(
        base,
        title=title,
        timeline=(tests,) if options.command else (),
        settle=None if options.settle_s == SETTLE_S else Seconds(options.settle_s),
        finding=replace(
            finding,
            tests_service=options.tester,
            test_report=options.test_report,
            outage=Seconds(options.outage_s),
        ),
    )


def options_of_scenario(scenario: model.Scenario, finding: SavedFinding) -> TryCommandOptions:
    """Return the options with which a scenario's experiments run."""
    tests = next((step for step in scenario.timeline if isinstance(step, model.ExecStep)), None)
    return TryCommandOptions(
        command=tests.command if tests else (),
        folder=tests.folder if tests else "",
        tester=finding.tests_service,
        test_report=finding.test_report,
        fail_on="fails" if finding.kind == ANY_FAILURE else "broken",
        settle_s=scenario.settle_s,
        outage_s=finding.outage,
        budget_s=math.inf,
        copies=1,
        replayed=finding,
    )


def experiments_to_replay(finding: SavedFinding, planned: Sequence[Experiment]) -> list[Experiment]:
    """Return the experiments that a finding names. Raises Unsupported for a name that cannot be made.

    A repair can change the calls. Then all calls of the link take the place of a call that is gone.
    """
    experiments: list[Experiment] = []
    known = {service for experiment in planned for service in experiment.services}
    links = {(experiment.caller, experiment.services) for experiment in planned}
    for written in finding.experiments:
        name = _current_name(written, finding.tests_service, planned)
        parts = _NAME.fullmatch(name)
        method = parts and next((method for method in Method if _is_label_of(method, parts["fault"])), None)
        if not (parts and method and known.issuperset(services := tuple(parts["services"].split(", ")))):
            raise Unsupported(
                f'this project has no experiment "{written}": run "{suggested_command("try")}" again'
            )
        wanted = Experiment(method, services, parts["caller"] or "")
        methods = _LOST_CALLS if method in _LOST_CALLS else (method,)
        alike = [
            other
            for other in planned
            if other.method in methods and (other.caller, other.services) == (wanted.caller, services)
        ]
        if not (
            alike
            or wanted.caller
            or method in (Method.SHUTDOWN, Method.KILL_DURING_JOB, Method.STOP_DURING_JOB)
        ):
            alike = [wanted]
        if method in _OF_WHOLE_LINKS and (wanted.caller, wanted.services) in links:
            alike = [wanted]  # the plan leaves them out once Shoal can read the link
        needs_kept_connection = method in _OF_KEPT_CONNECTIONS
        if not (alike or needs_kept_connection) and written == finding.experiments[0]:
            raise Unsupported(
                f'the tests cause no call for "{written}" any more: run "{suggested_command("try")}"'
            )
        if method is Method.KILL_AFTER_WRITE:  # this measures how long the redelivery takes
            experiments.append(Experiment(Method.KILL_DURING_JOB, (wanted.caller,)))
        experiments += [other for other in alike if other.name == name] or alike
    return experiments


def _current_name(name: str, tester: str, planned: Sequence[Experiment]) -> str:
    """Return the name of an experiment that was saved when the tests counted as the service of `--in`."""
    caller, arrow, rest = name.partition(" -> ")
    if not arrow or caller != tester:
        return name
    names = [experiment.name for experiment in planned]
    link = rest.partition(":")[0]
    for start in (rest, f"{link}:"):
        for candidate in (tester, TESTS):
            if any(other.startswith(f"{candidate} -> {start}") for other in names):
                return f"{candidate} -> {rest}"
    return name


def _is_label_of(method: Method, fault: str) -> bool:
    prefix, has_call, suffix = method.label.partition("{call}")
    return fault.startswith(prefix) and fault.endswith(suffix) if has_call else fault == prefix


def confirmations(finding: SavedFinding, result: TryCommandResult) -> list[tuple[str, str]]:
    """Return the id, or "" without one, and a description of each result that confirms a saved finding."""
    if finding.kind == ANY_FAILURE:
        return [
            ("", f"{for_display(row.name)}: {'; '.join(row.reasons)}") for row in result.rows if row.is_bad
        ]
    kinds = next((kinds for kinds in _SAME_CAUSE if finding.kind in kinds), (finding.kind,))
    kinds += _WORSE_KINDS.get(finding.kind, ())
    services = {finding.service, TESTS} if finding.service == finding.tests_service else {finding.service}
    return [
        (found.id, " ".join([found.summary, *found.evidence, f"Remedy: {found.remedy}"]))
        for found in result.findings
        if found.kind in kinds
        and found.service in services
        and (not finding.callee or found.callee in ("", finding.callee) or found.kind == "lost-job")
    ]


def outcome_of_replay(finding: SavedFinding, result: TryCommandResult) -> CheckOutcome:
    """Return whether the application is free of a saved finding."""
    claim = Claim(f"free of {finding.kind}", finding.service)
    if confirmed := confirmations(finding, result):
        given_id, text = confirmed[0]
        return claim.violated(
            Finding(
                "check", text, result.lasted_s, subject=finding.service, cause=finding.kind, given_id=given_id
            )
        )
    # The gaps of the experiments that only prepare the finding do not matter.
    gaps = [
        gap
        for gap in result.not_tested
        if gap.experiment not in finding.experiments[1:-1] and gap.kind in ("", finding.kind)
    ]
    reasons = [*result.verdict.undecided, *(f"not tested: {gap.what}, because {gap.because}" for gap in gaps)]
    return claim.unchecked(*map(for_display, reasons)) if reasons else claim.held()
