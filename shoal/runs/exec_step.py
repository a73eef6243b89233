"""Runs the command of an `exec` step, and compares its result with what the step expects."""

import json
import re
import signal
from collections.abc import Mapping
from dataclasses import replace
from decimal import Decimal

from shoal.docker.deployment.commands import (
    COMMAND_S,
    DEFAULT_TIMEOUT,
    NO_RESULT,
    SIMULATOR_ABORT,
    TIMEOUT_S,
    describe_default_timeout,
    describe_simulator_abort,
    last_line,
    output_tail,
)
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.api.frames import demultiplex_text
from shoal.node.runtime.console import LOST
from shoal.runs.checks.expectations import RETRY_S
from shoal.runs.faults.record import FaultHistory
from shoal.runs.local_command import LocalCommands
from shoal.runs.whole_words import contains_whole
from shoal.scenario.results.failed_tests import failed_tests
from shoal.scenario.results.failure_ids import digest_of_report, error_codes, names_at
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Outcome, StepFailed, Testbed, command_failure
from shoal.testbed.last_error import last_error

QUOTED_MAX = 200
KILLED_CODES = (-1, 128 + signal.SIGKILL)
"""The exit codes of a command whose container or host ended while the command was running."""
_NUMBER = re.compile(r"(?<![\w.])-?\d{1,30}(?:\.\d{1,30})?(?!\w)")


async def run_exec_step(
    step: model.ExecStep,
    testbed: Testbed,
    docker: DockerClient,
    faults: FaultHistory,
    local: LocalCommands,
    *,
    variables: Mapping[str, str],
) -> str:
    """Run the command of an `exec` step, and return the end of its output.

    With `within`, a wrong result is retried. Raises StepFailed if it stays wrong, unless the step has
    `may_fail`. ``variables`` are added to the command's environment.
    """
    began = testbed.now()
    deadline, placed = began + step.within, docker.containers.get(step.container)
    was_expected = placed is not None and placed.expected
    while True:
        received, limit_s = bytearray(), _attempt_timeout_s(step, deadline - testbed.now())
        if step.local:
            outcome = await local.run(step.command, step.folder, limit_s, variables)
        else:
            environment = tuple(f"{name}={value}" for name, value in variables.items())
            outcome = await docker.execute(
                step.container, step.command, limit_s, received=received, environment=environment
            )
        try:
            _check_exit_code_and_output(step, outcome)
            return output_tail(outcome.text)
        except StepFailed as error:
            problem, facts = str(error), error.facts
        if testbed.now() + RETRY_S > deadline:
            break
        await testbed.sleep_until(testbed.now() + RETRY_S)
    output = outcome.text
    if not step.local and (outcome.is_late or (outcome.code < 0 and received)):
        output = demultiplex_text(bytes(received))
    was_killed = outcome.code in KILLED_CODES and not outcome.is_late
    if was_killed and step.background and not step.within and placed is not None:
        cause = _describe_killing_fault(step.container, placed.node, faults, began)
        if not cause and was_expected and not (placed.expected and step.container in docker.containers):
            cause = "a later step"
        if cause:
            problem = f"{cause} ended the command, {NO_RESULT}: run it in a container that stays up"
            facts = FailureFacts("ended by a step", is_unknown=True)
    output = _output_tail_with_failed_tests(output)
    if not step.may_fail:
        raise StepFailed(problem, facts, output)
    return output


def _output_tail_with_failed_tests(output: str) -> str:
    """Return the end of an output, preceded by any earlier lines that name failed tests."""
    end = output_tail(output)
    named = failed_tests(end)
    earlier = [line for name, line in failed_tests(output).items() if name not in named]
    return "\n".join([*earlier, end])


def _attempt_timeout_s(step: model.ExecStep, left_s: float) -> float:
    """Return the timeout for one attempt at an `exec` step, when ``left_s`` seconds remain for retries."""
    if step.timeout is not None:
        return step.timeout
    return max(RETRY_S, left_s) + TIMEOUT_S if step.within else COMMAND_S


def _check_exit_code_and_output(step: model.ExecStep, outcome: Outcome) -> None:
    """Raise StepFailed unless a command has the exit code and the output that its step expects."""
    last = last_line(output_tail(outcome.text))
    if outcome.code < 0 <= step.code:
        if outcome.is_late and step.timeout is not None:
            raise StepFailed(
                f"it had not ended after its `timeout` of {step.timeout:g} s", command_failure(outcome)
            )
        if outcome.is_late and not step.within:
            raise StepFailed(describe_default_timeout("timeout"), DEFAULT_TIMEOUT)
        if LOST in outcome.text:
            raise StepFailed(
                f"it printed too much at once, {NO_RESULT}: let it print less",
                FailureFacts("lost output", is_unknown=True),
            )
        raise StepFailed(f"it has no exit code: {last}", command_failure(outcome))
    if outcome.code != step.code:
        if abort := describe_simulator_abort(outcome):
            raise StepFailed(abort, SIMULATOR_ABORT)
        facts, said = command_failure(outcome), last_error(outcome.text.splitlines()) or last
        if tests := failed_tests(outcome.text):  # a test runner has one exit code for all failures
            facts, said = facts.during(", ".join(sorted(tests))), "\n".join(sorted(tests.values()))
        place = _place_of_output(said)
        if wrong := _wrong_output(step, outcome.text):  # accepting the exit code must not hide it
            place += f"-{wrong.facts.names[0].place}"
        raise StepFailed(
            f"exit code {outcome.code}, not {step.code}: {last}", replace(facts, names=names_at(place))
        )
    if wrong := _wrong_output(step, outcome.text):
        raise wrong


def _wrong_output(step: model.ExecStep, text: str) -> StepFailed | None:
    """Return the failure of a step whose command has not printed what it expects."""
    if not contains_whole(text, step.prints):
        last = last_line(output_tail(text))
        # The line that has the expected words says more than the last one.
        words = _NUMBER.sub("", step.prints).strip()
        line = next((line for line in text.splitlines() if words and words in _NUMBER.sub("", line)), last)
        facts = FailureFacts("missing output", names=names_at(_place_of_output(line, step.prints)))
        return StepFailed(f'it did not print "{step.prints}": {last}', facts)
    if step.prints_exactly is not None and _strip_newlines(text) != _strip_newlines(step.prints_exactly):
        facts = FailureFacts("wrong output", names=names_at(_place_of_output(text, step.prints_exactly)))
        return StepFailed(
            f"it printed {_quote_output(text)}, not {_quote_output(step.prints_exactly)}", facts
        )
    return None


def _place_of_output(text: str, expected: str = "") -> str:
    """Tell one wrong output from another: by its words, and by the way in which its numbers are off.

    The numbers themselves change from seed to seed, as the count of lost updates does.
    """
    parts = [digest_of_report("", text) if text.strip() else "nothing", error_codes(text)]
    got, wanted = ([*map(Decimal, _NUMBER.findall(each))] for each in (text, expected))
    if len(got) == len(wanted):
        ways = (_way_off(number, right) for number, right in zip(got, wanted, strict=True) if number != right)
        parts += sorted(set(ways))
    elif wanted:
        parts.append("fewer-numbers" if len(got) < len(wanted) else "more-numbers")
    return "-".join(filter(None, parts))


def _way_off(number: Decimal, right: Decimal) -> str:
    if number * right <= 0 and right:
        return "other-sign" if number else "zero"
    return "less" if number < right else "more"


def _describe_killing_fault(container: str, node: str, faults: FaultHistory, since: float) -> str:
    """Name the fault that may have killed a command in a container, or return "" if there is none.

    This is the first kill or restart of the container or its host from time ``since`` onward.
    """
    for fault in faults.faults.values():
        step = fault.step
        if fault.began < since or not isinstance(step, model.KillStep | model.RestartStep):
            continue
        if step.container == container or step.node == node:
            return f'"{describe_step(step)}"'
    return ""


def _strip_newlines(text: str) -> str:
    return text.rstrip("\r\n")


def _quote_output(text: str) -> str:
    text = _strip_newlines(text)
    return json.dumps(text if len(text) <= QUOTED_MAX else f"{text[:QUOTED_MAX]}...", ensure_ascii=False)
