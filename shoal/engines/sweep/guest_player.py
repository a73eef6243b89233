"""Plays the runs of a sweep in the guest kernel, with a guest on each processor.

Points that differ only in their faults and their load share the packed files, and within a repetition
the snapshots.
"""

import json
import threading
from collections import OrderedDict
from collections.abc import Callable, Generator, Iterable
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from shoal.engines.engine import EngineOptions
from shoal.engines.guest.archives.images import ImageSources
from shoal.engines.guest.experiment import DaskWorkerJob, Experiment, experiment_on_dask_worker
from shoal.engines.guest.look_ahead import AHEAD, play_seeds_in_threads
from shoal.engines.live.refusals import check_scenario_is_playable
from shoal.engines.search.pools.process_pool import assign_cpus
from shoal.engines.sweep.player import Job, Measurement, RunPlayer, as_spoiled, carry_out
from shoal.engines.sweep.points import LoadedPoint
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.guest_run import WORLD
from shoal.scenario.schema.model import Scenario, is_fault
from shoal.scenario.schema.values import Seconds

PREPARED_MIN = 8
"""How many set-ups stay prepared, at least. Each holds a copy of the mounted files."""


class _Prepared(NamedTuple):
    experiment: Experiment
    for_dask: DaskWorkerJob


class GuestPlayer(RunPlayer):
    """Plays in the guest kernel."""

    world = WORLD

    def __init__(self, options: EngineOptions) -> None:
        self._options, self._threads = options, len(assign_cpus())
        self._prepared: OrderedDict[object, _Prepared] = OrderedDict()

    def set_up_of(self, loaded: LoadedPoint) -> object:
        scenario = loaded.scenario
        without_faults_and_pace = replace(
            scenario,
            title="",
            variables={},
            lasts=Seconds(),
            chaos=(),
            timeline=tuple(replace(step, at=Seconds()) for step in scenario.timeline if not is_fault(step)),
            traffic=tuple(replace(spec, rate=None, every=None) for spec in scenario.traffic),
        )
        return scenario_to_yaml(without_faults_and_pace), json.dumps(loaded.model)

    def prepare_here(self, loaded: LoadedPoint, seed: int) -> Callable[[threading.Event], Measurement]:
        experiment = self._prepare(loaded).experiment
        date = experiment.save_guest_start_date_for(loaded.scenario)
        return partial(_play, experiment.with_start_date(date), loaded.scenario, seed)

    def prepare_for_dask(self, loaded: LoadedPoint, seed: int) -> Callable[[threading.Event], Measurement]:
        experiment, job = self._prepare(loaded)
        date = experiment.save_guest_start_date_for(loaded.scenario)
        return partial(_play_on_dask_worker, job, date, scenario_to_yaml(loaded.scenario), seed)

    def _prepare(self, loaded: LoadedPoint) -> _Prepared:
        check_scenario_is_playable(loaded.scenario, is_guest=True)
        key, options = self.set_up_of(loaded), self._options
        if key not in self._prepared:
            # The least recently used one is older than all runs that the pool may still hold.
            if len(self._prepared) > max(PREPARED_MIN, AHEAD * self._threads):
                self._prepared.popitem(last=False)[1].experiment.close()
            sources = ImageSources(options.cluster, options.local_images)
            experiment = Experiment(loaded.scenario, options.progress, sources, loaded.model, options.keep)
            self._prepared[key] = _Prepared(experiment, experiment.job_for_dask(loaded.scenario))
        self._prepared.move_to_end(key)
        return self._prepared[key]

    def _play_here(self, jobs: Iterable[Job]) -> Generator[Measurement]:
        return play_seeds_in_threads(carry_out, jobs, self._threads)

    def close(self) -> None:
        while self._prepared:
            self._prepared.popitem()[1].experiment.close()


def _play(experiment: Experiment, scenario: Scenario, seed: int, cancelled: threading.Event) -> Measurement:
    result = experiment.play_from_snapshot(scenario, seed, cancelled)
    printed = experiment.recording_of_run(scenario, result).printed
    return Measurement(result if result.guest else as_spoiled(result), printed)


def _play_on_dask_worker(
    job: DaskWorkerJob, date: int, text: str, seed: int, cancelled: threading.Event
) -> Measurement:
    return _play(experiment_on_dask_worker(job).with_start_date(date), parse(text), seed, cancelled)
