"""Plays seeds of libraries, planted bugs and right programs, several at a time."""

from collections.abc import Iterator, Sequence
from functools import partial

from shoal.engines.search.pools.process_pool import play_seeds
from tests.tools.programs_under_test.libraries import LIBRARIES
from tests.tools.programs_under_test.planted import BUGS
from tests.tools.programs_under_test.run import Run

RIGHT = "right:"
NAMES = (*LIBRARIES, *BUGS, *(f"{RIGHT}{name}" for name in BUGS))


def played(name: str, seed: int) -> tuple[dict[str, str], Run]:
    """Play a seed of a library or a planted bug. Return what is found, and the run."""
    if name in LIBRARIES:
        run = LIBRARIES[name].play(seed)
        return LIBRARIES[name].judge(run), run
    bug = BUGS[name.removeprefix(RIGHT)]
    run = bug.play(seed, is_planted=not name.startswith(RIGHT))
    message = bug.judge(run)
    return {"wrong": message} if message else {}, run


def _findings(name: str, seed: int) -> dict[str, str]:
    return played(name, seed)[0]


def explore(name: str, seeds: Sequence[int], processes: int) -> Iterator[tuple[int, dict[str, str]]]:
    """Yield what each seed shows, in the order of the seeds."""
    return zip(seeds, play_seeds(partial(_findings, name), seeds, processes), strict=True)
