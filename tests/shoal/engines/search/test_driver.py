"""The driver reports the worst run at each moment, whoever plays the seeds."""

import pytest

from shoal.engines.progress import Progress
from shoal.engines.search.driver import PlayedRun, SearchDriver, SearchRequest, SeedPlayer
from shoal.engines.search.seeds import SearchOptions
from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.results.result import Result

VERDICTS = {
    "p": Verdict(),
    "u": Verdict(undecided=("too few requests",)),
    "f": Verdict((Finding("step", "it has failed", 1.0),)),
}


class Player(SeedPlayer):
    """Has a letter for each seed: a key of VERDICTS, or "!" for Ctrl-C."""

    def __init__(self, letters):
        self.letters, self.confirmed = letters, []

    def play(self, seed):
        if self.letters[seed] == "!":
            raise KeyboardInterrupt
        result = Result(title="t", world="live", seed=seed, verdict=VERDICTS[self.letters[seed]])
        return PlayedRun(result, f"record {seed}")

    def confirm(self, result):
        self.confirmed.append(result.seed)
        return result

    def shrink(self, worst):
        return f"smaller {worst.result.seed}"

    def unfinished_run(self, seed):
        return PlayedRun(Result(title="t", world="live", seed=seed).as_interrupted())

    def replay_command(self, result):
        return f"--seed {result.seed}"


def driver_for(player):
    request = SearchRequest(range(len(player.letters)), SearchOptions(keeps_going=True), shrinks=True)
    return SearchDriver(player, request, Progress(), print)


@pytest.mark.parametrize(
    ("letters", "seed", "smaller"), [("ppp", 2, None), ("puup", 1, "smaller 1"), ("uffp", 1, "smaller 1")]
)
def test_only_the_worst_run_is_confirmed_and_shrunk(letters, seed, smaller):
    driver = driver_for(player := Player(letters))
    driver.run()
    assert driver.run_to_report(is_interrupted=False).record == f"record {seed}"
    assert (player.confirmed, driver.smaller) == ([seed], smaller)


@pytest.mark.parametrize(("letters", "seed"), [("!p", 0), ("pp!p", 2), ("pu!", 1), ("ufp!", 1)])
def test_the_seed_that_was_cut_short_counts_as_undecided(letters, seed):
    driver = driver_for(Player(letters))
    with pytest.raises(KeyboardInterrupt):
        driver.run()
    result = driver.run_to_report(is_interrupted=True).result
    assert result.seed == seed
    assert "the run was interrupted" in result.undecided


@pytest.mark.parametrize(("letters", "record"), [("!p", None), ("pp!p", "record 1")])
def test_a_seed_that_has_left_nothing_replaces_no_finished_run(letters, record):
    driver = driver_for(player := Player(letters))
    player.knows_unfinished_run = lambda: False
    with pytest.raises(KeyboardInterrupt):
        driver.run()
    reported = driver.run_to_report(is_interrupted=True)
    assert (reported.record, reported.verdict.word) == (record, "undecided")
