"""Keeps the whole output of a run's `exec` steps, for the folder of `--keep`."""

from collections.abc import Iterator
from dataclasses import dataclass

from shoal.scenario.results.run_files import RunFile
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.exec_step import ExecStep
from shoal.system.machine.spool import Quota, Spool
from shoal.testbed.command_output import CommandOutput

UNFINISHED = "the command had no exit code when Shoal stopped waiting, so it may have had more to print"


@dataclass(slots=True)
class _Attempts:
    step: ExecStep
    last: CommandOutput
    earlier: CommandOutput
    """The output of all attempts but the last, one after the other."""
    has_exited: bool = False


class StepOutputs:
    """Holds the output of each step. A command that is past its timeout still adds to it."""

    def __init__(self, quota: Quota) -> None:
        self._quota = quota
        self._steps: dict[int, _Attempts] = {}

    def begin_attempt(self, number: int, step: ExecStep) -> CommandOutput:
        """Return where the next attempt at a step is to put its output."""
        earlier, output = CommandOutput(self._quota), CommandOutput(self._quota)
        if before := self._steps.get(number):
            earlier = before.earlier
            self._move(before.last.stdout, earlier.stdout)
            self._move(before.last.stderr, earlier.stderr)
        self._steps[number] = _Attempts(step, output, earlier)
        return output

    def _move(self, source: Spool, target: Spool) -> None:
        source.seal()
        self._quota.left_bytes += source.size
        for piece in source.pieces():
            target.append(piece)
        target.loss = target.loss or source.loss

    def record_exit(self, number: int) -> None:
        """Record that the latest attempt at a step has ended with an exit code."""
        self._steps[number].has_exited = True

    def close(self) -> Iterator[RunFile]:
        """Stop taking output, and yield the files."""
        for number, attempts in sorted(self._steps.items()):
            step, last, earlier = attempts.step, attempts.last, attempts.earlier
            name, what = f"{number}-{step.container or 'local'}", f'the output of "{describe_step(step)}"'
            last.stdout.seal()
            last.stderr.seal()
            yield RunFile("stdout", name, what, last.stdout, "" if attempts.has_exited else UNFINISHED)
            yield RunFile("stderr", name, what, last.stderr)
            if earlier.stdout.size or earlier.stderr.size:
                yield RunFile("stdout", f"{name}.earlier", what, earlier.stdout)
                yield RunFile("stderr", f"{name}.earlier", what, earlier.stderr)
