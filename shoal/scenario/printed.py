"""Collects what containers print: for the judge, and for the reports of failures."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

import msgspec

from shoal.judge.verdict import Finding
from shoal.scenario.result import Line
from shoal.scenario.stage import Stage
from shoal.scenario.user import User

CONTAINERS_MAX = 100
READ_MAX = 100_000
"""How many lines of each log are read."""
KEPT_MAX = 15
"""How many lines of each container are kept for one failure."""
LENGTH_MAX = 500
"""How many characters of a line are kept for a failure."""
ANSWER_S = 5.0
"""How long a node has to answer. A node that is down or frozen has nothing to tell."""


async def printed_lines(stage: Stage, user: User) -> list[Line]:
    """Return the lines of all containers in the order of time."""
    if (heard := stage.printed()) is not None:
        return list(heard)
    placed = list(user.containers.items())[:CONTAINERS_MAX]
    logs = await asyncio.gather(*(_read(stage, container.node, name) for name, container in placed))
    return sorted((line for log in logs for line in log), key=lambda line: line.at)


async def _read(stage: Stage, node: str, container: str) -> list[Line]:
    try:
        async with asyncio.timeout(ANSWER_S):
            log = await stage.logs(node, container, READ_MAX)
            info = await stage.request(node, "GET", "/info")
    except TimeoutError:
        return []
    if log.code != 0 or info.code != 200:
        return []
    start = _seconds(msgspec.json.decode(info.text)["SystemTime"]) - stage.now()
    lines = (line.partition(" ") for line in log.text.splitlines())
    return [Line(at=round(_seconds(time) - start, 3), who=container, what=what) for time, _, what in lines]


def _seconds(time: str) -> float:
    """Convert the time of an engine to seconds since 1970."""
    return datetime.fromisoformat(time).timestamp()


def with_printed(failure: Finding, lines: Sequence[Line]) -> Finding:
    """Add the last lines of each container before a failure, in the order of time."""
    last: dict[str, list[Line]] = {}
    for line in sorted(lines, key=lambda line: line.at):
        if line.at <= failure.at + 0.001:  # times of lines are rounded
            last.setdefault(line.who, []).append(line)
    kept = [
        msgspec.structs.replace(line, what=line.what[:LENGTH_MAX])
        for lines in last.values()
        for line in lines[-KEPT_MAX:]
    ]
    return replace(failure, printed=tuple(sorted(kept, key=lambda line: line.at)))
