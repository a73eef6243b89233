"""What a right program never does, whatever happens to its hosts."""

from collections.abc import Hashable, Iterable
from dataclasses import replace
from typing import Any

from shoal.judge import (
    IMPOSSIBLE,
    Decision,
    Model,
    Operation,
    Outcome,
    Register,
    at_most,
    linearizable,
    never,
)
from tests.tools.programs_under_test.run import Run


class Sum(Model):
    """A counter that answers each ``add`` with the new sum."""

    initial = 0

    def step(self, state: Any, operation: Operation) -> Hashable:
        """See Model."""
        after = state + 1 if operation.function == "add" else state
        return after if operation.returned(after) else IMPOSSIBLE


def contradiction(operations: Iterable[Operation], model: Model) -> str:
    """Return what the judge says against a history; "" if it says nothing."""
    verdict = linearizable(operations, model)
    return str(verdict) if verdict.decision is Decision.WRONG else ""


def wrong_sum(run: Run) -> str:
    """Return which answers of a counter contradict each other."""
    return contradiction((operation for operation in run.history if operation.function == "add"), Sum())


def wrong_value(run: Run) -> str:
    """Return which answers of a register contradict each other."""
    return contradiction(
        (operation for operation in run.history if operation.function in ("read", "write")), Register("")
    )


def damaged(run: Run) -> str:
    """Return which member cannot read its file any more, or which answers contradict each other."""
    broken = never(run.logs, r"^json\.decoder\.JSONDecodeError").findings
    return broken[0].sentence if broken else wrong_value(run)


def two_leaders(run: Run) -> str:
    """Return which term has two leaders."""
    verdict = at_most(run.logs, r"leads in (term \d+)")
    return str(verdict) if verdict.decision is Decision.WRONG else ""


def judge_pysyncobj(run: Run) -> dict[str, str]:
    """Return what pysyncobj did that a replicated object never does, each kind with a sentence."""
    found = {}
    asked = [operation for operation in run.history if operation.function != "state"]
    changes = {
        name: [operation for operation in asked if operation.function == name] for name in ("add", "write")
    }
    if not _agree(run):
        found["no agreement"] = _disagreement(run)
    else:  # whatever was acknowledged must still be there
        for state in [state for state in run.states.values() if state.outcome is Outcome.OK]:
            for place, function in enumerate(changes):
                changes[function].append(replace(state, function="read", key="", result=state.result[place]))
    for operations, model in ((changes["add"], Sum()), (changes["write"], Register(""))):
        together = [replace(operation, key="") for operation in operations]
        if message := contradiction(_unsure(together), model):
            found["contradiction"] = message
        elif message := contradiction(together, model):
            found["failed, but has happened"] = message
    if message := contradiction(
        _unsure(operation for operation in asked if operation.function != "add"), Register("")
    ):
        found["stale read"] = message
    if warnings := never(run.logs, "truncating already-applied").findings:
        found["warning"] = warnings[0].sentence
    return found


def _unsure(operations: Iterable[Operation]) -> list[Operation]:
    """Take back what members said of failures: what has failed may have happened."""
    return [
        operation if operation.outcome is Outcome.OK else operation.unanswered() for operation in operations
    ]


def _agree(run: Run) -> bool:
    """Return whether all members have the same in the end."""
    results = [state.result for state in run.states.values()]
    return all(state.outcome is Outcome.OK and state.result == results[0] for state in run.states.values())


def _disagreement(run: Run) -> str:
    states = ", ".join(f"{server} has {state.result}" for server, state in run.states.items())
    return f"a minute after the last fault, {states}"


def judge_pycrdt(run: Run) -> dict[str, str]:
    """Return what pycrdt did that a shared list never does: members differ, or items are lost or doubled."""
    found = {}
    if not _agree(run):
        found["no agreement"] = _disagreement(run)
    added = {
        operation.argument
        for operation in run.history
        if operation.function == "add" and operation.outcome is Outcome.OK
    }
    for server, state in run.states.items():
        items = state.result or ()
        if lost := added - set(items):
            found["lost items"] = f"{server} does not have {', '.join(sorted(lost))}"
        if len(items) > len(set(items)):
            found["doubled items"] = f"{server} has {len(items)} items, and only {len(set(items))} different"
    return found
