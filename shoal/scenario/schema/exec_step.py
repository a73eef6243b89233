"""Defines the step that runs a command, in a container or on the user's machine."""

from __future__ import annotations

from shoal.scenario.schema.step import Step
from shoal.scenario.schema.values import Seconds, seconds


class ExecStep(Step, tag="exec", frozen=True, kw_only=True):
    """Runs a command in a container, as `docker exec` does, and checks its exit code and output."""

    container: str = ""
    """The container in which the command runs. Give either this or `local`."""
    local: bool = False
    """If true, the command runs on your own machine. Such a step requires `shoal play --allow-local`."""
    folder: str = ""
    """The working directory of a local command, relative to the scenario file. The default is the directory
    in which Shoal runs."""
    command: tuple[str, ...]
    """The program and its arguments."""
    code: int = 0
    """The exit code that the command must have."""
    prints: str = ""
    """The output must contain this text as a substring. For example, `0` also matches the output `10`."""
    prints_exactly: str | None = None
    """The output must equal this text, except for trailing newlines."""
    within: Seconds = seconds(0.0)
    """How long Shoal keeps retrying the command if it does not give the expected result."""
    timeout: Seconds | None = None
    """The time limit after which the command counts as failed. If neither this key nor `within` is set, a
    command that takes more than 60 seconds makes the run undecided."""
    background: bool = False
    """With true, later steps do not wait for the command. Only the end of the run waits for it."""
    blocks: bool = False
    """If true, the timeline is paused until this step has finished, including any retries that `within`
    allows."""
    may_fail: bool = False
    """With true, the result is not checked. Use this if the command's only purpose is to generate requests
    during a fault."""


def is_local_exec_step(step: Step) -> bool:
    """Return whether a step runs a command on the user's own machine."""
    return isinstance(step, ExecStep) and step.local
