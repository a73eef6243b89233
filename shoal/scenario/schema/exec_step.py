"""Defines the step that runs a command, in a container or on the user's machine."""

from shoal.scenario.schema.step import Step
from shoal.scenario.schema.values import Seconds, seconds


class ExecStep(Step, tag="exec", frozen=True, kw_only=True):
    """Runs a command in a container, as `docker exec` does, and checks its exit code and output."""

    container: str = ""
    """Where the command runs. Give either this or `local`."""
    local: bool = False
    """Runs the command on your machine, which needs `shoal play --allow-local`."""
    folder: str = ""
    """A local command's working directory, relative to the scenario file; by default the current
    directory."""
    command: tuple[str, ...]
    """The program and its arguments."""
    code: int = 0
    """The expected exit code."""
    prints: str = ""
    """The output must contain this text as whole words and numbers, so `0` does not match `10`."""
    prints_exactly: str | None = None
    """The output must equal this text, except for trailing newlines."""
    within: Seconds = seconds(0.0)
    """How long Shoal retries until the result is as expected."""
    timeout: Seconds | None = None
    """A slower command fails. Without this key or `within`, the run is undecided after 60s, or after 10m
    with `figures`. A command in the background has at least until 30s after the end of the timeline."""
    background: bool = False
    """Later steps do not wait for the command, but the end of the run does."""
    blocks: bool = False
    """Pauses the timeline until the step and its retries have finished."""
    may_fail: bool = False
    """Ignores the result, as for a load generator."""
    figures: dict[str, str] = {}
    """Numbers to read from the output: for each column's name, a pattern with one group around the number.
    The last match counts."""


def is_local_exec_step(step: Step) -> bool:
    """Return whether a step runs a command on the user's own machine."""
    return isinstance(step, ExecStep) and step.local
