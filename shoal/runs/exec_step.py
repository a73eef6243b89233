"""Runs the command of an `exec` step, and compares its result with what the step expects."""

import itertools
import json
import math
import re
import signal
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
from shoal.node.runtime.console import LOST
from shoal.runs.checks.expectations import RETRY_S
from shoal.runs.faults.record import FaultHistory
from shoal.runs.local_command import LocalCommands
from shoal.runs.step_outputs import StepOutputs
from shoal.runs.whole_words import contains_whole
from shoal.scenario.results.failed_tests import failed_tests
from shoal.scenario.results.failure_ids import digest_of_report, error_codes, names_at
from shoal.scenario.results.printed_figures import NoFigure, find_figure
from shoal.scenario.results.run_files import new_quota
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.testbed.command_output import CommandOutput
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Outcome, StepFailed, Testbed, command_failure
from shoal.testbed.last_error import last_error

QUOTED_MAX = 200
GENERATOR_S = 600.0
"""The default timeout of a command with `figures`, which is meant to run for long."""
AFTER_TIMELINE_S = 30.0
"""By default, a command in the background may outlast the timeline by at least this time."""
NO_FIGURE = FailureFacts("no figure", is_unknown=True)
LOST_OUTPUT = FailureFacts("lost output", is_unknown=True)
KILLED_CODES = (-1, 128 + signal.SIGKILL)
"""The exit codes of a command whose container or host ended while the command was running."""
_NUMBER = re.compile(r"(?<![\w.])-?\d{1,30}(?:\.\d{1,30})?(?!\w)")


class ExecStepRunner:
    """Runs the `exec` steps of one run, and collects their figures."""

    def __init__(self, testbed: Testbed, docker: DockerClient, faults: FaultHistory) -> None:
        self._testbed, self._docker, self._faults = testbed, docker, faults
        self.local_commands = LocalCommands()
        self.variables: dict[str, str] = {}
        """Environment variables for the commands of all steps."""
        self.figures: dict[str, float] = {}
        self.outputs: StepOutputs | None = None
        """Keeps the whole output of each step, if the run saves files."""
        self.timeline_s = 0.0
        """When the timeline is planned to end."""

    async def run(self, number: int, step: model.ExecStep) -> str:
        """Run the command of a step, and return the end of its output.

        With `within`, a wrong result is retried. Raises StepFailed if it stays wrong, unless the step has
        `may_fail`, and also if the output lacks a figure.
        """
        testbed, began = self._testbed, self._testbed.now()
        deadline, placed = began + step.within, self._docker.containers.get(step.container)
        was_expected = placed is not None and placed.expected
        while True:
            output = self.outputs.begin_attempt(number, step) if self.outputs else CommandOutput(new_quota())
            limit_s = self._attempt_timeout_s(step, deadline - testbed.now())
            outcome = await self._attempt(step, limit_s, output)
            if self.outputs and outcome.code >= 0:
                self.outputs.record_exit(number)
            failure = _failure_of(step, outcome, output, limit_s)
            if failure is None or testbed.now() + RETRY_S > deadline:
                break
            await testbed.sleep_until(testbed.now() + RETRY_S)
        text = output.recent_text() if outcome.code < 0 else outcome.text
        if not text and not outcome.is_late:
            text = outcome.text
        said = _output_tail_with_failed_tests(text) if failure else output_tail(text)
        was_killed = outcome.code in KILLED_CODES and not outcome.is_late
        if failure and was_killed and step.background and not step.within and placed is not None:
            cause = _describe_killing_fault(step.container, placed.node, self._faults, began)
            is_expected = placed.expected and step.container in self._docker.containers
            if not cause and was_expected and not is_expected:
                cause = "a later step"
            if cause:
                problem = f"{cause} ended the command, {NO_RESULT}: run it in a container that stays up"
                failure = StepFailed(problem, FailureFacts("ended by a step", is_unknown=True))
        if failure and not step.may_fail:
            raise StepFailed(str(failure), failure.facts, said)
        if step.figures and failure and (was_killed or outcome.is_late):  # its last numbers are no summary
            raise StepFailed(f"it has no figures, because {failure}", NO_FIGURE, said)
        self._read_figures(step, output, said)
        return said

    def _attempt_timeout_s(self, step: model.ExecStep, left_s: float) -> float:
        """Return the timeout for one attempt at a step, when ``left_s`` seconds remain for retries."""
        if step.timeout is not None:
            return step.timeout
        if step.within:
            return max(RETRY_S, left_s) + TIMEOUT_S
        limit_s = GENERATOR_S if step.figures else COMMAND_S
        if step.background:
            return max(limit_s, math.ceil(self.timeline_s - self._testbed.now() + AFTER_TIMELINE_S))
        return limit_s

    async def _attempt(self, step: model.ExecStep, limit_s: float, output: CommandOutput) -> Outcome:
        if step.local:
            apart = output if self.outputs else None  # one pipe keeps the order of the lines
            return await self.local_commands.run(step.command, step.folder, limit_s, self.variables, apart)
        environment = tuple(f"{name}={value}" for name, value in self.variables.items())
        return await self._docker.execute(
            step.container, step.command, limit_s, output=output, environment=environment
        )

    def _read_figures(self, step: model.ExecStep, output: CommandOutput, said: str) -> None:
        """Record the figures that an output has. Raises StepFailed if it lacks one."""
        missing = []
        for name, pattern in step.figures.items():
            if output.loss:
                raise StepFailed(f"it has no figures, because {output.loss}", LOST_OUTPUT, said)
            try:
                self.figures[name] = find_figure(name, pattern, output.windows())
            except NoFigure as error:
                missing.append(f"the figure {name} is missing: {error}")
        if missing:
            raise StepFailed("; ".join(missing), NO_FIGURE, said)


def _failure_of(
    step: model.ExecStep, outcome: Outcome, output: CommandOutput, limit_s: float
) -> StepFailed | None:
    try:
        _check_exit_code_and_output(step, outcome, output, limit_s)
    except StepFailed as error:
        return error
    return None


def _output_tail_with_failed_tests(output: str) -> str:
    """Return the end of an output, preceded by any earlier lines that name failed tests."""
    end = output_tail(output)
    named = failed_tests(end)
    earlier = [line for name, line in failed_tests(output).items() if name not in named]
    return "\n".join([*earlier, end])


def _check_exit_code_and_output(
    step: model.ExecStep, outcome: Outcome, output: CommandOutput, limit_s: float
) -> None:
    """Raise StepFailed unless a command has the exit code and the output that its step expects."""
    last = last_line(output_tail(outcome.text))
    if outcome.code < 0 <= step.code:
        if outcome.is_late and step.timeout is not None:
            raise StepFailed(
                f"it had not ended after its `timeout` of {step.timeout:g} s", command_failure(outcome)
            )
        if outcome.is_late and not step.within:
            raise StepFailed(describe_default_timeout("timeout", limit_s), DEFAULT_TIMEOUT)
        if LOST in outcome.text:
            raise StepFailed(f"it printed too much at once, {NO_RESULT}: let it print less", LOST_OUTPUT)
        raise StepFailed(f"it has no exit code: {last}", command_failure(outcome))
    if outcome.code != step.code:
        if abort := describe_simulator_abort(outcome):
            raise StepFailed(abort, SIMULATOR_ABORT)
        facts, said = command_failure(outcome), last_error(outcome.text.splitlines()) or last
        if tests := failed_tests(outcome.text):  # a test runner has one exit code for all failures
            facts, said = facts.during(", ".join(sorted(tests))), "\n".join(sorted(tests.values()))
        place = _place_of_output(said)
        if wrong := _wrong_output(step, outcome.text, output):  # accepting the exit code must not hide it
            place += f"-{wrong.facts.names[0].place}"
        raise StepFailed(
            f"exit code {outcome.code}, not {step.code}: {last}", replace(facts, names=names_at(place))
        )
    if wrong := _wrong_output(step, outcome.text, output):
        if output.loss and step.prints:
            raise StepFailed(f"a part of its output is lost, {NO_RESULT}: {output.loss}", LOST_OUTPUT)
        raise wrong


def _wrong_output(step: model.ExecStep, text: str, output: CommandOutput) -> StepFailed | None:
    """Return the failure of a step whose command has not printed what it expects. ``text`` is the end."""
    texts = [text] if output.is_short else itertools.chain([text], output.windows())
    if not any(contains_whole(part, step.prints) for part in texts):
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
