"""Runs the command of an `exec` step, and compares its result with what the step expects."""

from __future__ import annotations

import json
import signal

from shoal.node.api.frames import text_of
from shoal.node.runtime.console import LOST
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.docker.commands import (
    COMMAND_S,
    NO_RESULT,
    TIMEOUT_S,
    aborted,
    default_limit_reached,
    end_of_output,
    last_line,
)
from shoal.scenario.faults.record import FaultRecord
from shoal.scenario.observers.expectations import RETRY_S
from shoal.scenario.play.local_command import run_local
from shoal.scenario.results.failed_tests import failed_tests
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe
from shoal.scenario.worlds.testbed import Outcome, Testbed

QUOTED_MAX = 200
KILLED_CODES = (-1, 128 + signal.SIGKILL)
"""The codes of a command whose container or host has ended under it."""


async def run_exec(
    step: model.ExecStep, testbed: Testbed, docker: DockerClient, faults: FaultRecord
) -> tuple[str, str]:
    """Return an error message or "", and the end of the output. With `within`, retry after an error."""
    began = testbed.now()
    deadline, placed = began + step.within, docker.containers.get(step.container)
    was_expected = placed is not None and placed.expected
    while True:
        received, limit_s = bytearray(), _limit_s(step, deadline - testbed.now())
        if step.local:
            outcome = await run_local(step.command, step.folder, limit_s)
        else:
            outcome = await docker.execute(step.container, step.command, limit_s, received=received)
        problem = _problem(step, outcome)
        if not problem or testbed.now() + RETRY_S > deadline:
            break
        await testbed.sleep_until(testbed.now() + RETRY_S)
    output = outcome.text
    if problem and not step.local and (outcome.is_late or (outcome.code < 0 and received)):
        output = text_of(bytes(received))
    was_killed = outcome.code in KILLED_CODES and not outcome.is_late
    if problem and was_killed and step.background and not step.within and placed is not None:
        cause = _fault_that_ended(step.container, placed.node, faults, began)
        if not cause and was_expected and not (placed.expected and step.container in docker.containers):
            cause = "a later step"
        if cause:
            problem = f"{cause} ended the command, {NO_RESULT}: run it in a container that stays up"
    return problem, _with_failed_tests(output) if problem else end_of_output(output)


def _with_failed_tests(output: str) -> str:
    """Return the end of an output, after the earlier lines that name failed tests."""
    end = end_of_output(output)
    named = failed_tests(end)
    earlier = [line for name, line in failed_tests(output).items() if name not in named]
    return "\n".join([*earlier, end])


def _limit_s(step: model.ExecStep, left_s: float) -> float:
    """Return the time for one attempt, when ``left_s`` of `within` are left."""
    if step.timeout is not None:
        return step.timeout
    return max(RETRY_S, left_s) + TIMEOUT_S if step.within else COMMAND_S


def _problem(step: model.ExecStep, outcome: Outcome) -> str:
    last = last_line(end_of_output(outcome.text))
    if outcome.code < 0 <= step.code:
        if outcome.is_late and step.timeout is not None:
            return f"it had not ended after its `timeout` of {step.timeout:g} s"
        if outcome.is_late and not step.within:
            return default_limit_reached("timeout")
        if LOST in outcome.text:
            return f"it printed too much at once, {NO_RESULT}: let it print less"
        return f"it has no exit code: {last}"
    if outcome.code != step.code:
        return aborted(outcome) or f"exit code {outcome.code}, not {step.code}: {last}"
    if step.prints not in outcome.text:
        return f'it did not print "{step.prints}": {last}'
    if step.prints_exactly is not None and _lines(outcome.text) != _lines(step.prints_exactly):
        return f"it printed {_quoted(outcome.text)}, not {_quoted(step.prints_exactly)}"
    return ""


def _fault_that_ended(container: str, node: str, faults: FaultRecord, since: float) -> str:
    """Describe the first kill or restart of a container or of its host after a time; "" without one."""
    for fault in faults.faults.values():
        step = fault.step
        if fault.began < since or not isinstance(step, model.KillStep | model.RestartStep):
            continue
        if step.container == container or step.node == node:
            return f'"{describe(step)}"'
    return ""


def _lines(text: str) -> str:
    return text.rstrip("\r\n")


def _quoted(text: str) -> str:
    text = _lines(text)
    return json.dumps(text if len(text) <= QUOTED_MAX else f"{text[:QUOTED_MAX]}...", ensure_ascii=False)
