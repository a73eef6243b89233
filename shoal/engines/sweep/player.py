"""Defines what an engine offers to a sweep, and turns Shoal's own trouble in a run into an undecided run."""

import threading
import traceback
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import Executor
from dataclasses import dataclass, field

from msgspec.structs import replace

from shoal.cluster.errors import ClusterError
from shoal.engines.search.pools.process_pool import play_seeds_on_dask
from shoal.engines.sweep.points import LoadedPoint
from shoal.judge.verdict import Verdict
from shoal.node.config import ConfigError
from shoal.node.errors import NodeError, TimedOut
from shoal.scenario.files.load import ScenarioError
from shoal.scenario.results.outcomes import SHOAL_IS_SOUND
from shoal.scenario.results.result import Result
from shoal.testbed.interface import Unsupported
from shoal.testbed.transcript import ContainerOutput

_REFUSALS = (Unsupported, ScenarioError, ConfigError, NodeError)
_EXPECTED_ERRORS = (*_REFUSALS, ClusterError, OSError)


@dataclass(frozen=True, slots=True)
class Measurement:
    """What one run of a sweep has given."""

    result: Result
    printed: ContainerOutput = field(default_factory=ContainerOutput)
    refusal: str = ""
    """Why the scenario cannot be played here at all."""
    attempts: int = 1
    crash: str = ""
    """The traceback, if a bug of Shoal has ended the run."""

    @property
    def verdict(self) -> Verdict:
        """The verdict of the result."""
        return self.result.verdict

    @property
    def is_provisional(self) -> bool:
        """Whether the run is to be played again. A failure never is, because the next run could hide it."""
        return not self.verdict.findings and bool(self.result.distortions)


@dataclass(frozen=True, slots=True)
class Job:
    """One run, for a pool. ``play`` must be picklable, unless the pool has threads."""

    play: Callable[[threading.Event], Measurement]
    """It gets an event that is set when its result is no longer wanted."""
    blank: Result
    """The run's title, engine and seed."""


def carry_out(job: Job, cancelled: threading.Event | None = None) -> Measurement:
    """Play a run. An error makes it undecided, so that the other runs of the sweep go on."""
    try:
        return job.play(cancelled or threading.Event())
    except Exception as error:  # noqa: BLE001 - even a bug of Shoal must not lose a night's runs
        return measurement_of_error(job.blank, error)


def measurement_of_error(blank: Result, error: Exception) -> Measurement:
    """Return the undecided run that stands for one which an error has prevented."""
    reason, crash = str(error), ""
    if not isinstance(error, _EXPECTED_ERRORS):
        reason = f"Shoal has crashed with {error!r}: report it, with the crash.txt that --keep saves"
        crash = "".join(traceback.format_exception(error))
    is_refusal = isinstance(error, _REFUSALS) and not isinstance(error, TimedOut)
    result = blank.with_further_outcome(SHOAL_IS_SOUND.unchecked(reason))
    return Measurement(as_spoiled(result), refusal=reason if is_refusal else "", crash=crash)


def as_spoiled(result: Result) -> Result:
    """Mark a run that Shoal or the machine has kept from a verdict, so that it is played again."""
    if result.distortions or result.verdict.word != "undecided":
        return result
    return replace(result, distortions=(result.undecided[0].partition("\n")[0],))


class RunPlayer(ABC):
    """Plays the runs of a sweep in one engine, on this machine or on Dask."""

    world: str
    """The engine, as a result names it."""

    def set_up_of(self, loaded: LoadedPoint) -> object:
        """Return a value that is equal for points which can share a costly set-up."""
        return None

    @abstractmethod
    def prepare_here(self, loaded: LoadedPoint, seed: int) -> Callable[[threading.Event], Measurement]:
        """Return the function that plays a run on this machine."""

    @abstractmethod
    def prepare_for_dask(self, loaded: LoadedPoint, seed: int) -> Callable[[threading.Event], Measurement]:
        """Return the function that plays a run on a Dask worker."""

    @abstractmethod
    def _play_here(self, jobs: Iterable[Job]) -> Generator[Measurement]:
        """Carry out jobs on this machine, and yield their measurements in order."""

    def play(self, jobs: Iterable[Job], machines: Executor | None) -> Generator[Measurement]:
        """Yield the measurement of each job, in order."""
        return play_seeds_on_dask(machines, carry_out, jobs) if machines else self._play_here(jobs)

    def close(self) -> None:  # noqa: B027 - the simulator holds nothing
        """Release what the runs have shared."""
