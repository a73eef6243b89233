"""The yardstick of `shoal try` counts a bug only if a finding tells it from its repair."""

from typing import Any

import msgspec
import pytest

from shoal.scenario.schema.saved_finding import ERROR_KINDS, FINDING_KINDS
from shoal.trial.findings import TryFinding, Unexplained
from shoal.trial.report.formats import as_json
from shoal.trial.result import TryCommandResult
from tests.tools.yardstick.__main__ import print_table
from tests.tools.yardstick.runs import HERE
from tests.tools.yardstick.score import Score, Tried, are_enough, score, trigger_failure
from tests.tools.yardstick.table import BUGS, CELERY

LOST = "lost-job:worker"


def tried(*ids: str, **fields: Any) -> Tried:
    """Return what the yardstick reads from the JSON of a run with these findings."""
    findings = []
    for name in ids:
        kind, service, *_ = name.split(":")
        severity = "error" if kind in ERROR_KINDS else "warning"
        findings.append(
            TryFinding(id=name, kind=kind, severity=severity, service=service, summary="", experiment="kill")
        )
    return msgspec.convert(as_json(TryCommandResult(title="", findings=tuple(findings), **fields)), Tried)


@pytest.mark.parametrize(
    ("buggy", "repaired", "is_found"),
    [
        (tried(LOST), tried(), True),
        (tried(LOST, LOST + ":redis"), tried(LOST), True),
        (tried(LOST), Tried((), undecided=("freeze: the machine stalled",)), True),
        (tried(LOST), Tried((), undecided=("kill: the machine stalled",)), False),
        (tried("lost-job:web"), tried(), False),
        (tried("crash:worker"), tried(), False),
        (tried(LOST), tried(LOST), False),
        (tried(LOST), tried(stopped="the budget is spent"), False),
        (tried(LOST), tried(left_out=("kill",)), False),
        (tried(LOST), None, False),
    ],
)
def test_when_a_bug_counts(buggy: Tried, repaired: Tried | None, is_found: bool) -> None:
    assert score(BUGS["celery-lost-job"], buggy, repaired).is_found == is_found


@pytest.mark.parametrize(
    ("finding", "is_false"),
    [
        ("crash:worker", True),
        ("dead-connection:web", True),
        ("dead-connection:worker", False),
        ("no-timeout:web", False),
    ],
)
def test_an_unlisted_error_of_a_repair_fails(
    finding: str, is_false: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    results = {(CELERY, "bug"): tried(LOST), (CELERY, "fixed"): tried(finding)}
    assert print_table(["celery-lost-job"], results) != is_false
    assert (f"FALSE ERROR {finding}" in capsys.readouterr().out) == is_false


@pytest.mark.parametrize(("call", "is_listed"), [("EXEC", True), ("SET", False)])
def test_unlisted_unexplained_harm_of_a_repair_fails(
    call: str, is_listed: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    seen = Unexplained(id=f"unexplained:worker:redis:{call}@background:missing-write", summary="")
    assert print_table(["celery-lost-job"], {(CELERY, "fixed"): tried(unexplained=(seen,))}) == is_listed
    assert (f"UNEXPLAINED {seen.id}" in capsys.readouterr().out) != is_listed


@pytest.mark.parametrize("count", [18, 19])
def test_the_whole_table_needs_nineteen(count: int) -> None:
    assert are_enough({name: Score(row < count, "") for row, name in enumerate(BUGS)}) == (count == 19)


def test_a_part_may_have_only_expected_misses() -> None:
    assert are_enough({"ioredis-readonly": Score(False, "")})
    assert not are_enough({"knex-idle": Score(False, "")})


def test_a_project_that_never_works_does_not_show_its_bug() -> None:
    good, bad = {"problem": ""}, {"problem": "exit code 1"}
    assert trigger_failure([good, bad]) == "failed"
    assert "failed" not in map(trigger_failure, ([], [bad, bad], [good, bad, good]))


def test_the_table_names_kinds_and_triggers_that_exist() -> None:
    for bug in BUGS.values():
        assert {*bug.kinds, *(other.kind for other in bug.project.other_bugs if not other.ids)} <= set(
            FINDING_KINDS
        )
        assert (HERE / "projects" / bug.project.name / bug.trigger).exists()
