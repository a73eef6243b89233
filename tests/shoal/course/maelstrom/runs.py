"""Plays the programs of this folder in short runs."""

from pathlib import Path
from typing import Any

from shoal.course.maelstrom.play import play
from shoal.course.maelstrom.programs.choose import choose
from shoal.course.maelstrom.result import Result
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.workloads.workload import Options

PROGRAMS = Path(__file__).parent / "programs"


def run(
    workload: str,
    program: str,
    *faults: str,
    seed: int = 0,
    nodes: int = 3,
    time_limit_s: float = 10.0,
    **more: Any,
) -> Result:
    """Play a run. ``program`` is a file of programs/ and its arguments. ``more`` are other Settings."""
    file, *arguments = program.split()
    choice = choose(str(PROGRAMS / file), arguments, trusts=not more.get("jail"))
    names = tuple(f"n{number}" for number in range(nodes))
    settings = Settings(
        workload=workload,
        options=Options(names, concurrency=nodes, topology="line"),
        time_limit_s=time_limit_s,
        rate=15.0,
        faults=faults,
        fault_interval_s=2.0,
        **more,
    )
    return play(settings, choice, seed)
