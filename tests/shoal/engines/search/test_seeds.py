"""A search ends in time, groups equal failures, and is the same in every command."""

import itertools
import json
import shlex
import signal

import pytest
from click.testing import CliRunner

from shoal.cli import terminal
from shoal.cli.main import shoal
from shoal.cli.search_options import create_driver
from shoal.cluster import lifecycle
from shoal.engines.search.driver import PlayedRun, SearchRequest, SeedPlayer
from shoal.engines.search.seeds import GROUPS_MAX, SearchOptions, SeedSearch
from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.results.result import Result
from tests.shoal.course.maelstrom.runs import PROGRAMS
from tests.verdicts.ways import WAYS, of_junit, typed

ECHO = (
    "maelstrom",
    "test",
    "-w",
    "echo",
    "--bin",
    f"{PROGRAMS}/echo.py",
    "--node-count",
    1,
    "--time-limit",
    1,
)


def runs(findings):
    for seed, finding in enumerate(findings):
        yield Result(title="t", world="simulated", seed=seed, verdict=Verdict((finding,) if finding else ()))


def searched(findings, **options):
    search = SeedSearch(100, SearchOptions(**options), itertools.count().__next__)
    list(search.yield_runs_until_limit(engine := runs(findings)))
    assert next(engine, None) is None, "the engine is closed"
    return search


def crash(name, text, cause=""):
    return Finding("exit", f"{name} has crashed{text}", 1.0, subject=name, cause=cause)


def test_equal_failures_share_a_group():
    findings = [
        None,
        crash("n1", ": bad index 17. It followed a kill", "bad index"),
        Finding("traffic", "1 of 9 writes was lost", 2.0, judged_as="lost write"),
        crash("n2", " 3 times: bad index 1,204. It followed a pause", "bad index"),
        crash("n1", ": no snapshot. It followed a kill", "no snapshot"),
        Finding("traffic", "2 of 7 writes were lost", 3.0, judged_as="lost write"),
        Finding("traffic", "n1 read 3", 3.0, judged_as="stale value"),
    ]
    assert searched(findings).run_count == 2
    groups = searched(findings, keeps_going=True).groups.values()
    assert [group.seeds for group in groups] == [[1, 3], [2, 5], [4], [6]]


def test_a_search_says_which_limit_has_ended_it():
    (line,) = searched([None] * 100, budget_s=3).summary_lines(str)
    assert line == "3 seeds passed, 0 failed; 97 were not played; the budget is spent (3,600 an hour)."
    search = searched([crash("n1", "", "x" * length) for length in range(100)], keeps_going=True)
    assert search.run_count == GROUPS_MAX
    assert "different failures" in next(search.summary_lines(str))


def test_the_summary_names_the_failed_and_the_undecided_seeds():
    undecided = Result(title="t", world="simulated", seed=7, verdict=Verdict(undecided=("no fault",)))
    search = SeedSearch(2, SearchOptions())
    list(search.yield_runs_until_limit(run for run in (undecided, *runs([crash("n1", "")]))))
    failure = f"Seed 0 has failed: {search.runs.worst_run.failures[0].sentence}"
    assert list(search.summary_lines(lambda _: "again"))[1:] == ["Undecided seeds: 7.", failure, "  again"]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("ending", [pytest.param(signal.SIGINT, marks=pytest.mark.release), signal.SIGTERM])
def test_a_signal_between_two_live_seeds_ends_the_search(ending, tmp_path, monkeypatch):
    delete = lifecycle.delete_cluster_directory

    def delete_and_interrupt(directory):
        if (directory / "cluster.json").exists():
            signal.raise_signal(ending)
        delete(directory)

    monkeypatch.setattr(lifecycle, "delete_cluster_directory", delete_and_interrupt)
    (file := tmp_path / "it.yaml").write_text("title: t\nnodes: 1\nlasts: 100ms")
    before = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        result = CliRunner().invoke(shoal, ["play", str(file), "--seeds", "3"])
        assert signal.getsignal(signal.SIGTERM) is signal.default_int_handler, "the next seed needs it"
    finally:
        signal.signal(signal.SIGTERM, before)
    assert ("2 were not played" in result.output, result.exit_code != 0) == (True, True), result.output


def test_a_pipe_gets_progress_and_an_interrupt_keeps_the_findings(monkeypatch, capsys):
    class Interrupted(SeedPlayer):
        results = runs([crash("n1", ""), None])

        def play(self, seed):
            if seed == 2:
                raise KeyboardInterrupt
            return PlayedRun(next(self.results))

        def unfinished_run(self, seed):
            raise NotImplementedError

        def replay_command(self, result):
            return f"--seed {result.seed}"

    monkeypatch.setattr(terminal, "LOG_EVERY_S", 0)
    with pytest.raises(KeyboardInterrupt):
        create_driver(
            Interrupted(), SearchRequest(range(9), SearchOptions(keeps_going=True)), err=False
        ).run()
    output = capsys.readouterr()
    assert "2 of 9 seeds in " in output.err
    assert "7 were not played; the search was interrupted" in output.out
    assert (
        "Failure 1, with 1 seed (0): n1 has crashed\n  --seed 0\n  Its id for --accept: exit:n:" in output.out
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    "engine", ["sim", "maelstrom", pytest.param("play", marks=[pytest.mark.long, pytest.mark.ignores_load])]
)
@pytest.mark.long
def test_each_command_goes_on_after_a_failure(engine, tmp_path, jails):
    words = (*ECHO, "shout") if engine == "maelstrom" else (engine, WAYS["assertion"].file(tmp_path))
    word, text = typed(*words, "--seeds", "3-4", "--keep-going", "--json", "--junit", tmp_path / "run.xml")
    (failure,) = json.loads(text)["search"]["failures"]
    assert (word, of_junit(tmp_path / "run.xml")[0], failure["seeds"]) == ("failed", "failed", [3, 4])
    assert "--seed 3" in failure["again"]
    assert {"--keep-going", "--junit", "--seeds"}.isdisjoint(shlex.split(failure["again"]))


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("engine", ["sim", "maelstrom"])
def test_a_budget_needs_no_seeds(engine, tmp_path, jails):
    words = ECHO if engine == "maelstrom" else (engine, WAYS["a model holds"].file(tmp_path))
    word, text = typed(*words, "--budget", "1us", "--seed", 5, "--json", "--junit", tmp_path / "run.xml")
    fields = json.loads(text)
    assert (word, of_junit(tmp_path / "run.xml")[0]) == ("passed", "passed")
    assert (fields["seed"], fields["search"]["played"], fields["search"]["planned"]) == (5, 1, None)


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("play a.yaml --keep-going", "add --seeds or --budget"),
        ("sim a.yaml --budget 0s", "a time above 0"),
        ("sim a.yaml --budget 1m --debug", "without --budget"),
    ],
)
def test_an_option_that_cannot_act_is_refused(line, reason):
    result = CliRunner().invoke(shoal, line.split())
    assert (result.exit_code, reason in result.output) == (2, True)
