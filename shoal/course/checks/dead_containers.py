"""Names the containers that have ended by themselves, with their last lines, for a student's feedback."""

from collections.abc import Sequence
from typing import NamedTuple

from shoal.testbed.exits import FATAL_SIGNALS, ProgramExit
from shoal.testbed.transcript import ContainerOutput

LINES_MAX, LINE_CHARACTERS_MAX = 8, 200
"""The end of a container's output usually has its error. More would crowd out the rest of the feedback."""
CAUSES_MAX = 2
"""How many different deaths are shown. The feedback of a check has room for about that many."""


class Death(NamedTuple):
    """An exit that nobody has asked for, with what the program printed last."""

    container: str
    container_id: str
    exit: ProgramExit
    last_lines: tuple[str, ...]


def find_deaths(output: ContainerOutput) -> list[Death]:
    """Return the last exit of each container that was not stopped or killed from outside, oldest first."""
    deaths = []
    for program in output.programs:
        if exits := [end for end in program.exits if not end.is_stopped]:
            end = exits[-1]
            # The first output can precede the record of the start, and times are rounded.
            began, ended = end.started - 0.5, end.at + 0.001
            lines = [
                line.what[:LINE_CHARACTERS_MAX]
                for line in output.lines
                if line.who == program.container and began <= line.at <= ended and line.what
            ]
            deaths.append(Death(program.container, program.container_id, end, tuple(lines[-LINES_MAX:])))
    return sorted(deaths, key=lambda death: death.exit.at)


def describe_deaths(deaths: Sequence[Death]) -> list[str]:
    """Return the lines that describe the latest deaths. Replicas that have died alike are named together."""
    by_cause: dict[str, list[Death]] = {}
    for death in deaths:
        by_cause.setdefault(death.exit.cause, []).append(death)
    lines = []
    for alike in list(by_cause.values())[-CAUSES_MAX:]:
        first, names = alike[0], sorted({death.container for death in alike})
        who = (
            f"The container {names[0]} has" if len(names) == 1 else f"The containers {', '.join(names)} have"
        )
        code = first.exit.code
        how = f"died of {FATAL_SIGNALS[code]}" if code in FATAL_SIGNALS else f"exited with code {code}"
        if first.last_lines:
            lines.append(f"{who} {how}. The last lines of {first.container}:")
            lines += [f"  {line}" for line in first.last_lines]
        else:
            lines.append(f"{who} {how}, without any output.")
    return lines
