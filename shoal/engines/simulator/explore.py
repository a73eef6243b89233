"""Plays a scenario with many seeds."""

from collections.abc import Callable, Generator, Iterable, Mapping
from concurrent.futures import Executor
from functools import partial

import msgspec

from shoal.engines.search.detours import play_past_accepted_failures
from shoal.engines.search.pools.process_pool import play_seeds, play_seeds_on_dask
from shoal.engines.search.pools.seed_progress import SeedProgressBoard
from shoal.engines.search.pools.worker_files import digests_of_folder, require_same_files
from shoal.engines.simulator.play import play_showing_progress
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.result import Result
from shoal.scenario.results.samples import Samples
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.schema.model import Scenario


def explore(  # noqa: PLR0913 - most are optional
    scenario: Scenario,
    seeds: Iterable[int],
    processes: int = 0,
    machines: Executor | None = None,
    board: SeedProgressBoard | None = None,
    on_wait: Callable[[int], None] | None = None,
    *,
    measures: bool = False,
) -> Generator[Result]:
    """Play the scenario with each seed in parallel, and yield the results in seed order.

    To keep the results small, a run that passed has no ``story``, ``samples`` and ``files``, unless the
    caller ``measures``.
    """
    text = scenario_to_yaml(scenario)
    if machines:
        folders = dict.fromkeys(program.files for _, program in all_programs(scenario) if program.files)
        digests = {folder: digests_of_folder(folder) for folder in folders}
        there = partial(_play_seed_on_dask_worker, text, digests, measures)
        yield from play_seeds_on_dask(machines, there, seeds)
    else:
        yield from play_seeds(partial(_play_seed, text, board, measures), seeds, processes, on_wait)


def _play_seed_on_dask_worker(
    text: str, digests: Mapping[str, Mapping[str, str]], measures: bool, seed: int
) -> Result:
    """Play one seed on a Dask worker. Raises Unsupported unless its machine has the user's own project."""
    for folder, wanted in digests.items():
        require_same_files(folder, wanted)
    return _play_seed(text, None, measures, seed)


def _play_seed(text: str, board: SeedProgressBoard | None, measures: bool, seed: int) -> Result:
    """Play one seed in a child process."""

    def on_progress(at: float, operations: int) -> None:
        if board is not None:
            board.record(seed, at, operations)

    result = play_past_accepted_failures(
        lambda scenario: play_showing_progress(scenario, seed, on_progress).result, parse(text)
    )
    if measures or not result.passed:
        return result
    return msgspec.structs.replace(result, story=(), samples=Samples(), files=())
