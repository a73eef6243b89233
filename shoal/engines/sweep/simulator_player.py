"""Plays the runs of a sweep in the simulator, with a process on each processor."""

import threading
from collections.abc import Callable, Generator, Iterable
from functools import partial

from shoal.engines.search.detours import play_past_accepted_failures
from shoal.engines.search.pools.process_pool import play_seeds
from shoal.engines.simulator.play import play
from shoal.engines.simulator.testbed import SimulatedTestbed
from shoal.engines.sweep.player import Job, Measurement, RunPlayer, carry_out
from shoal.engines.sweep.points import LoadedPoint
from shoal.engines.sweep.sources import SourceDigests, play_with_same_files
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.testbed.transcript import ContainerOutput


class SimulatorPlayer(RunPlayer):
    """Plays in the simulator."""

    world = "simulated"

    def __init__(self, sources: SourceDigests) -> None:
        self._sources = sources

    def prepare_here(self, loaded: LoadedPoint, seed: int) -> Callable[[threading.Event], Measurement]:
        return partial(_play, scenario_to_yaml(loaded.scenario), seed)

    def prepare_for_dask(self, loaded: LoadedPoint, seed: int) -> Callable[[threading.Event], Measurement]:
        return partial(play_with_same_files, self._sources.of(loaded), self.prepare_here(loaded, seed))

    def _play_here(self, jobs: Iterable[Job]) -> Generator[Measurement]:
        return play_seeds(carry_out, jobs)


def _play(text: str, seed: int, _cancelled: threading.Event) -> Measurement:
    printed = ContainerOutput()

    async def read_output(testbed: SimulatedTestbed) -> None:
        nonlocal printed
        printed = await testbed.read_container_output()

    result = play_past_accepted_failures(
        lambda scenario: play(scenario, seed, at_end=read_output).result, parse(text)
    )
    return Measurement(result, printed)
