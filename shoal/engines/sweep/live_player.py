"""Plays the runs of a sweep on live clusters, one at a time, and plays a distorted run again."""

import dataclasses
import fcntl
import os
import threading
from collections.abc import AsyncIterator, Callable, Generator, Iterable, Mapping
from contextlib import asynccontextmanager, closing
from functools import partial
from typing import Any

from shoal.cluster.processes import ignored_interrupts
from shoal.engines.live.command import LiveOptions
from shoal.engines.live.play import play
from shoal.engines.live.reused_cluster import ReusedCluster, fixed_options_for
from shoal.engines.live.testbed import LiveTestbed
from shoal.engines.progress import without_repeats
from shoal.engines.search.detours import play_past_accepted_failures
from shoal.engines.sweep.player import Job, Measurement, RunPlayer, as_spoiled, carry_out
from shoal.engines.sweep.points import LoadedPoint
from shoal.engines.sweep.sources import SourceDigests, play_with_same_files
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.system.machine.cache import cache_folder
from shoal.testbed.transcript import ContainerOutput

WORLD = "live"
ATTEMPTS = 3
FAILURES_OF_THE_SWARM = ("invariant", "recovery", "crash")
"""The kinds of findings after which a cluster is not used again."""


class ClusterPlayer(RunPlayer):
    """Plays on live clusters. ``log`` gets the lines of the set-up, and one for each further attempt."""

    world = WORLD

    def __init__(self, options: LiveOptions, sources: SourceDigests, log: Callable[[str], None]) -> None:
        self._options, self._sources, self._log = options, sources, log
        self._cluster, self._log_set_up = ReusedCluster(), without_repeats(log)

    def set_up_of(self, loaded: LoadedPoint) -> object:
        return fixed_options_for(loaded.scenario, loaded.model)

    def prepare_here(self, loaded: LoadedPoint, seed: int) -> Callable[[threading.Event], Measurement]:
        run = _LiveRun(
            loaded.scenario, loaded.model, seed, self._options, self._cluster, self._log, self._log_set_up
        )
        return lambda _: run.play_until_sound()

    def prepare_for_dask(self, loaded: LoadedPoint, seed: int) -> Callable[[threading.Event], Measurement]:
        text = scenario_to_yaml(loaded.scenario)
        there = partial(_play_on_dask_worker, text, loaded.model, seed, self._options)
        return partial(play_with_same_files, self._sources.of(loaded), there)

    def _play_here(self, jobs: Iterable[Job]) -> Generator[Measurement]:
        # Nothing is read or written during a run: a job is prepared only after the last one is stored.
        return (carry_out(job) for job in jobs)

    def close(self) -> None:
        self._cluster.close()


@dataclasses.dataclass(frozen=True, slots=True)
class _LiveRun:
    scenario: Scenario
    model: Mapping[str, Any] | None
    seed: int
    options: LiveOptions
    cluster: ReusedCluster
    log: Callable[[str], None] = lambda _: None
    log_set_up: Callable[[str], None] = lambda _: None

    def play_until_sound(self) -> Measurement:
        """Play the run, and play it again while the machine spoils it, at most ATTEMPTS times."""
        job = Job(self._play_once, Result(title=self.scenario.title, world=WORLD, seed=self.seed))
        measured = carry_out(job)
        while measured.is_provisional and not measured.refusal and measured.attempts < ATTEMPTS:
            if ignored_interrupts:
                raise KeyboardInterrupt
            self.log(f"Playing the run again: {measured.result.distortions[0]}")
            measured = dataclasses.replace(carry_out(job), attempts=measured.attempts + 1)
        return measured

    def _play_once(self, _cancelled: threading.Event) -> Measurement:
        printed, has_gaps = ContainerOutput(), False

        @asynccontextmanager
        async def read_output(_name: str, testbed: LiveTestbed) -> AsyncIterator[None]:
            nonlocal printed, has_gaps
            yield
            printed, has_gaps = await testbed.read_container_output(), bool(testbed.gaps())

        def play_variant(scenario: Scenario) -> Result:
            result = play(
                scenario,
                self.options.cluster,
                seed=self.seed,
                log=self.log_set_up,
                beside=read_output,
                allow_local=self.options.allow_local,
                local_images=self.options.local_images,
                model=self.model,
                observes=bool(scenario.invariants),  # a capture slows the traffic that is measured
                reused=self.cluster,
            )
            # A host reports some gaps only once, so the next run on it would miss them.
            if has_gaps or any(finding.kind in FAILURES_OF_THE_SWARM for finding in result.verdict.findings):
                self.cluster.close()
            return result

        result = play_past_accepted_failures(play_variant, self.scenario)
        return Measurement(as_spoiled(result) if result.troubles else result, printed)


def _play_on_dask_worker(
    text: str, model: Mapping[str, Any] | None, seed: int, options: LiveOptions, _cancelled: threading.Event
) -> Measurement:
    """Play a run once no other worker of this machine plays one.

    The cluster is not kept: nobody tells a worker that the sweep is over, and it would disturb the others.
    """
    cache_folder().mkdir(parents=True, exist_ok=True)
    with (cache_folder() / f"live-run-{os.uname().nodename}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with closing(ReusedCluster()) as cluster:
            return _LiveRun(parse(text), model, seed, options, cluster).play_until_sound()
