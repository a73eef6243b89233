"""Which runs a search keeps for its reports."""

from shoal.engines.search.seeds import SearchOptions, SeedSearch
from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.results.result import Result


def searched(*verdicts):
    search = SeedSearch(len(verdicts), SearchOptions(keeps_going=True))
    runs = (
        Result(title="t", world="simulated", seed=seed, verdict=verdict)
        for seed, verdict in enumerate(verdicts)
    )
    list(search.yield_runs_until_limit(runs))
    return search


def test_each_distinct_failure_is_reported_once():
    web, db, queue = (
        Verdict((Finding("exit", "crash", 1, subject=name),)) for name in ("web", "db", "queue")
    )
    search = searched(Verdict(), web, web, db, queue, db)
    assert [run.seed for run in (search.runs.worst_run, *search.other_failures)] == [1, 3, 4]


def test_passed_seeds_do_not_hide_an_undecided_one():
    search = searched(Verdict(), Verdict(undecided=("no fault",)), Verdict())
    assert (search.runs.worst_run.seed, search.other_failures) == (1, [])
