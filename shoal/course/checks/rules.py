"""Calls the functions of a lab's rules.py. They are the teacher's code, and run outside the jails."""

import ast
import json
import random
import traceback
from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any

from shoal.course.lab import LabError, LabRunConfig, LabRunConfigWithRules
from shoal.course.maelstrom.messages import Body
from shoal.course.maelstrom.workloads.own import CustomRequestFunctions, Rule
from shoal.judge.history import Operation
from shoal.judge.verdict import Finding, Undecided, Verdict

RULES = "rules.py"


class RulesFileErrorMessage(str):
    """An error message saying that a run could not be judged because the lab's rules.py has a bug.

    It has its own type so that the grader can recognize it and leave the check undecided. Runs that are
    undecided for other reasons are ignored as long as another repetition of the run passes.
    """

    __slots__ = ()


def defined_function_names(source: str, lab: str) -> list[str]:
    """Return the names of the functions that rules.py defines, without running it. Raises LabError."""
    try:
        return [
            statement.name for statement in ast.parse(source).body if isinstance(statement, ast.FunctionDef)
        ]
    except (SyntaxError, ValueError) as error:
        raise LabError(f"{lab}/{RULES}: {error}") from None


def make_history_checker(run: LabRunConfig) -> Rule | None:
    """Return a function that checks a history against the run's rules; None if the run has no rules.

    The function stops at the first rule that is broken.
    """

    def judge(history: Sequence[Operation]) -> Verdict:
        verdict = Verdict()
        for name in run.rule_names:
            verdict += _apply_rule(run, name, history)
            if verdict.findings:
                return Verdict(tuple(replace(finding, subject=name) for finding in verdict.findings))
        return verdict

    return judge if run.rule else None


def _apply_rule(run: LabRunConfig, rule: str, history: Sequence[Operation]) -> Verdict:
    """Check a history with the function ``rule`` of the lab's rules.py.

    A failed assertion gives a finding. A bug in the function itself makes the verdict undecided.
    """
    try:
        returned = _look_up_function(run, rule)(history)
    except AssertionError as broken:
        return Verdict((_finding_from_assertion(rule, broken),))
    except Undecided as reason:
        return Verdict(undecided=(str(reason),))
    except Exception as error:  # noqa: BLE001 - it is reported
        return Verdict(undecided=(RulesFileErrorMessage(_describe_exception(rule, error)),))
    if returned is None or isinstance(returned, Verdict):
        return Verdict() if returned is None else returned
    return Verdict(
        undecided=(
            RulesFileErrorMessage(f"{rule} in {RULES} returns {returned!r}: use assert, or a Verdict"),
        )
    )


def make_request_generators(run: LabRunConfig) -> CustomRequestFunctions | None:
    """Return the functions of the lab's rules.py that generate client requests; None if the run uses none.

    The returned functions raise LabError if rules.py fails or returns an invalid request.
    """

    def generate_request_bodies(name: str, *arguments: object) -> list[Body]:
        try:
            made = _look_up_function(run, name)(*arguments)
            found: list[Body] = json.loads(json.dumps([made] if name == run.requests else list(made)))
        except Exception as error:  # noqa: BLE001 - it is reported
            raise LabError(_describe_exception(name, error)) from None
        if not all(isinstance(body, dict) and isinstance(body.get("type"), str) for body in found):
            raise LabError(f'{name} in {RULES} returns {made!r}: a request is a dict with a "type"')
        return found

    def next_request(rng: random.Random, history: Sequence[Operation]) -> Body:
        return generate_request_bodies(run.requests, rng, history)[0]

    def last_requests(history: Sequence[Operation]) -> list[Body]:
        return generate_request_bodies(run.last_requests, history)

    if not run.has_own_requests:
        return None
    return CustomRequestFunctions(next_request, last_requests if run.last_requests else None)


def _look_up_function(run: LabRunConfig, name: str) -> Any:
    assert isinstance(run, LabRunConfigWithRules), "the loader has found the function"
    return _execute_rules_source(run.rules)[name]


@lru_cache(8)
def _execute_rules_source(source: str) -> dict[str, Any]:
    names: dict[str, Any] = {"__name__": __name__}
    exec(compile(source, RULES, "exec", optimize=0), names)  # noqa: S102 - it keeps `assert` under python -O
    return names


def _finding_from_assertion(rule: str, error: AssertionError) -> Finding:
    """Convert a failed `assert` in a lab's rules.py into a finding.

    The assertion's message is either a string, or a tuple of a string and the offending operations.
    """
    arguments = error.args
    parts = arguments[0] if arguments and isinstance(arguments[0], tuple) else arguments
    operations = tuple(part for part in parts if isinstance(part, Operation))
    sentence = next((str(part) for part in parts if not isinstance(part, Operation)), f"{rule} does not hold")
    at = max(
        (operation.begin if operation.end == float("inf") else operation.end for operation in operations),
        default=0.0,
    )
    cause = "".join(f"line {line}" for line in _lines_in_rules(error)[-1:])
    return Finding("broken rule", sentence, at, operations, subject=rule, cause=cause)


def _lines_in_rules(error: Exception) -> list[int | None]:
    """Return the lines of the lab's rules.py in an error's traceback, the innermost last."""
    return [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == RULES]


def _describe_exception(name: str, error: Exception) -> str:
    lines = _lines_in_rules(error)
    where = f" in line {lines[-1]}" if lines else ""
    return f"{name} in the lab's {RULES} has raised {error!r}{where}: tell the lab's author"
