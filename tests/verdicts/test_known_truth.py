"""A right store is never failed, and a wrong store whose mistake a client could see is never passed."""

import asyncio
from dataclasses import replace

import pytest

from shoal.engines.live.play import play
from shoal.runs.observers.leaders import describe_split_brain
from tests.support.choice import for_releases
from tests.tools.known_truth.cases import Case, drawn
from tests.tools.known_truth.explore import checked

KILL = {"at": "2s", "do": "kill", "container": "db", "for": "0.5s"}
RIGHT = Case(1, "set", "none", "redis", reads=0)
LOSES = replace(RIGHT, mistake="loses")
SLOW_ROLE = replace(RIGHT, seed=8, role_s=6)


@pytest.mark.long
@pytest.mark.parametrize("seed", [*range(1, 11), 635, 4950, 7885, *for_releases(range(11, 31))])
def test_a_generated_run_has_a_true_verdict(seed):
    assert (checked_case := checked(drawn(seed))).wrong == "", checked_case


@pytest.mark.parametrize(
    ("case", "word", "said"),
    [
        (replace(RIGHT, stall=("node-1", 1, 2)), "undecided", "node-1 stalled without a fault from"),
        (replace(RIGHT, stall=("node-1", 1, 2), faults=(KILL,)), "passed", ""),
        (replace(RIGHT, stall=("node-2", 1, 9)), "undecided", "node-2 lost its lease without a fault"),
        (replace(LOSES, stall=("node-1", 1, 2)), "failed", "confirmed writes were lost"),
        (replace(LOSES, stall=("node-2", 1, 5)), "undecided", "this does not count"),
        (SLOW_ROLE, "undecided", "give the watch a longer `timeout`"),
        (replace(SLOW_ROLE, seed=1), "passed", ""),
        (replace(RIGHT, seed=33, answer_s=0.3), "passed", ""),
        (replace(RIGHT, faults=({"at": "2s", "do": "restart", "container": "db"},)), "passed", ""),
        (
            replace(
                RIGHT,
                faults=(
                    {"at": "2s", "do": "restart", "container": "db"},
                    {"at": "3s", "do": "kill", "node": "node-1", "for": "1s"},
                ),
            ),
            "passed",
            "",
        ),
    ],
    ids=[
        "a stall explains a lost ping",
        "a short stall spoils no pass",
        "a lease lapses",
        "a short stall explains no lost write",
        "a long stall is a fault",
        "a slow watch",
        "a slow watch with a timeout",
        "the first ping finds its way",
        "a command waits for a slow restart",
        "a kill cuts a restart short",
    ],
)
@pytest.mark.long
def test_the_verdict_is_about_the_store(case, word, said):
    checked_case = checked(case)
    assert (checked_case.word, said in checked_case.said) == (word, True), checked_case.said


@pytest.mark.long
def test_a_grant_to_a_client_that_may_hold_the_lock_explains_nothing_later():
    kill = {"at": "1.34s", "do": "kill", "container": "db", "for": "0.58s"}
    assert checked(Case(1780, "lock", "loses", "json", (kill,), start_s=0.5, leader="rw")).word == "failed"


@pytest.mark.long
def test_a_leader_that_appears_just_before_the_final_read_counts():
    case = Case(2487, "set", "deposed leader", "status", leader="true", reads=0, stall=("node-1", 0.0236, 20))
    cut = {"at": "1.92s", "do": "partition", "groups": [["node-1"], ["node-2"]], "for": "0.75s"}
    assert "still have role=true" in checked(replace(case, faults=(cut,))).said


@pytest.mark.parametrize(
    ("case", "target", "planted"),
    [
        (
            replace(RIGHT, mistake="forgets", answer_s=0.3, faults=(KILL | {"at": "0.1s"},)),
            "shoal.runs.checks.workloads.with_write_counts_around_faults",
            lambda result, _: result,
        ),
        (
            replace(RIGHT, mistake="deposed leader", leader="rw"),
            "shoal.runs.observers.watches.WatchRecorder.describe_competing_leaders",
            lambda self: asyncio.sleep(0, describe_split_brain(self.answers)),
        ),
        (replace(RIGHT, lag_s=15), "shoal.scenario.schema.background.ScenarioTraffic.settle_s", 5.0),
        (
            replace(RIGHT, style="json"),
            "shoal.testbed.interface.Outcome.streams",
            property(lambda self: (self.text, "")),
        ),
        (
            replace(RIGHT, stall=("node-1", 1, 2)),
            "shoal.runs.checks.parties.FailureCauseClassifier._discount",
            lambda *_, **__: None,
        ),
    ],
    ids=["an early fault", "another word for a leader", "a short settle", "one stream", "one party"],
)
@pytest.mark.long
def test_the_properties_find_a_fault_of_shoal(case, target, planted, monkeypatch):
    assert not checked(case).wrong
    monkeypatch.setattr(target, planted)
    assert checked(case).wrong


@pytest.mark.long
def test_a_busy_machine_explains_what_is_late_but_no_lost_write(monkeypatch):
    monkeypatch.setattr("shoal.engines.simulator.testbed.SimulatedTestbed.load", lambda _: 24.0)
    late = checked(
        replace(RIGHT, faults=({"at": "1s", "do": "expect", "from": "c1", "to": "db", "reachable": False},))
    )
    assert (late.word, "this machine was busy" in late.said) == ("undecided", True)
    assert checked(LOSES).word == "failed"


@pytest.mark.long
@pytest.mark.usefixtures("crun")
@pytest.mark.parametrize(
    ("mistake", "word"), [pytest.param("refuses", "passed", marks=pytest.mark.release), ("forgets", "failed")]
)
def test_a_sample_runs_live(mistake, word, tmp_path, monkeypatch):
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path))
    case = Case(1, "set", mistake, "json", faults=(KILL | {"at": "4s"},), reads=0)
    result = play(case.scenario(live=True))
    assert result.verdict.word == word or (result.troubles and result.verdict.word == "undecided"), (
        result.verdict
    )
    (risk,) = result.workloads[0].risks
    assert risk.before > 0
