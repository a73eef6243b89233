"""Checks a scenario that has the key `finding`."""

from collections.abc import Iterator

from shoal.scenario.schema import model
from shoal.scenario.schema.saved_finding import ANY_FAILURE, FINDING_KINDS, OUTAGE_S_MAX
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.limits import Problem

_USED_KEYS = ("title", "about", "nodes", "compose", "place", "idle", "networks", "settle", "settings")


def finding_problems(scenario: model.Scenario) -> Iterator[Problem]:
    """Yield the mistakes in `finding`, and the keys that its experiments would ignore."""
    finding = scenario.finding
    if finding is None:
        return
    if finding.kind not in (*FINDING_KINDS, ANY_FAILURE):
        yield ("finding", "kind"), f"choose one of {', '.join(FINDING_KINDS)} or {ANY_FAILURE}"
    elif not finding.experiments and finding.kind != "no-restart-policy":
        yield ("finding",), "name the experiments that show this finding"
    if not 0 < finding.outage <= OUTAGE_S_MAX:
        yield ("finding", "outage"), f"an outage is longer than 0s, and at most {OUTAGE_S_MAX:g}s"
    if not scenario.compose:
        yield ("finding",), "a finding needs a project: add `compose`"
    blank = model.Scenario(title="")
    for key in scenario.__struct_fields__:
        if key not in (*_USED_KEYS, "timeline", "finding") and getattr(scenario, key) != getattr(blank, key):
            yield (key,), "the experiments of a finding do not use this key: remove it, or remove `finding`"
    for number, step in enumerate(scenario.timeline):
        if number or not _is_plain_test_command(step, is_local=not finding.tests_service):
            yield (
                ("timeline", number),
                "with `finding`, the timeline holds only the tests: one plain `exec` step at 0s, "
                "which is `local` unless `tests_service` is set",
            )


def _is_plain_test_command(step: model.AnyStep, *, is_local: bool) -> bool:
    return isinstance(step, model.ExecStep) and step == model.ExecStep(
        at=Seconds(),
        id=step.id,
        command=step.command,
        folder=step.folder,
        container=step.container,
        local=is_local,
    )
