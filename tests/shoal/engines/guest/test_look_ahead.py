"""A search begins no seed after a failure, unless it goes on."""

from contextlib import closing
from types import SimpleNamespace

import pytest

from shoal.engines.guest.look_ahead import play_seeds_in_threads


def search(seeds, threads, begun):
    def play(seed, _cancelled):
        begun.append(seed)
        return SimpleNamespace(seed=seed, verdict=SimpleNamespace(findings=["odd"] * (seed % 2)))

    return closing(play_seeds_in_threads(play, seeds, threads))


def test_a_search_that_ends_at_its_failure_has_begun_no_later_seed():
    begun = []
    with search(range(10), 1, begun) as results:
        assert next(result.seed for result in results if result.verdict.findings) == 1
    assert begun == [0, 1]


@pytest.mark.parametrize("threads", [1, 4])
def test_a_search_that_goes_on_gets_all_seeds_in_the_given_order(threads):
    seeds = [99, *range(50), 3]
    with search(seeds, threads, []) as results:
        assert [result.seed for result in results] == seeds
