"""Says which runs a sweep has, and in which order they are played."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from shoal.engines.engine import EngineOptions
from shoal.scenario.files.grid import Grid, Point, describe_point
from shoal.scenario.files.load import ScenarioError

RUNS_MAX = 100_000
FIRST_SEED = 1


class PlannedRun(NamedTuple):
    """One run of a sweep. Repetitions count from 1."""

    point: Point
    repeat: int
    seed: int

    def __str__(self) -> str:
        return ", ".join(filter(None, (describe_point(self.point), f"repeat {self.repeat}")))


@dataclass(frozen=True, slots=True, kw_only=True)
class SweepRequest:
    """What to play, how often, and where. Raises ScenarioError if that is too much."""

    file: Path
    grid: Grid
    repeat: int = 1
    first_seed: int = FIRST_SEED
    is_live: bool = False
    options: EngineOptions = field(default_factory=EngineOptions)
    """For a live sweep, ``cluster`` names the running cluster on which it plays."""
    scheduler: str = ""
    """The address of a Dask scheduler; "" to play on this machine."""
    insecure: bool = False
    outputs: Collection[Path] = ()
    """The files that the command writes besides its folder."""

    def __post_init__(self) -> None:
        if self.size > RUNS_MAX:
            raise ScenarioError(
                f"{self.file}: a sweep has at most {RUNS_MAX:,} runs, and this one has {self.size:,} "
                f"({self.grid.size:,} x {self.repeat:,}): vary fewer values, or repeat less often"
            )

    @property
    def size(self) -> int:
        """The number of runs."""
        return self.grid.size * self.repeat

    def runs(self, costly: Collection[str] = ()) -> Iterator[PlannedRun]:
        """Yield all points once before any twice, so that a machine that drifts affects all alike.

        The ``costly`` names change most rarely, because each change needs a new cluster or guest. For the
        same reason, every other round goes through their values backwards.
        """
        values = self.grid.values
        names = sorted(values, key=lambda name: name not in costly)
        for repeat in range(1, self.repeat + 1):
            ordered = {name: values[name] for name in names}
            if repeat % 2 == 0:
                ordered |= {name: values[name][::-1] for name in costly}
            for point in Grid(ordered).points():
                yield PlannedRun({name: point[name] for name in values}, repeat, self.first_seed + repeat - 1)
