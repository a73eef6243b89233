"""A finding names the fault that did the harm, or none."""

import json

import pytest

from shoal.engines.simulator.engine import SimulatorEngine
from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse
from shoal.scenario.schema.variant import FaultSelection, with_selected_faults
from tests.support.choice import for_releases
from tests.verdicts.planted_causes import WITH_CAUSE, WITHOUT_CAUSE, PlantedStore

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [0, *for_releases(range(1, 5))])
@pytest.mark.parametrize("behaviour", WITH_CAUSE + WITHOUT_CAUSE)
@pytest.mark.long
def test_runs_with_fewer_faults_name_the_planted_fault_and_no_other(behaviour, seed):
    assert PlantedStore(behaviour, seed).named_by_runs() == ("right" if behaviour in WITH_CAUSE else "none")


def store_with_three_kills(behaviour):
    store = PlantedStore(behaviour, 0)
    kills = {"1s": "0.1s", "3s": "0.9s", "6s": "0.1s"}
    store.timeline = [
        {"at": at, "do": "kill", "container": "db", "for": lasts} for at, lasts in kills.items()
    ]
    store.cause, store.lasts_s, store.by_itself_s = [1] if store.cause else [], 8, 2
    return store


@pytest.mark.parametrize(
    ("behaviour", "named"),
    [("forgets all", "right"), ("forgets later", "none"), ("forgets by itself", "none")],
)
def test_one_run_names_only_a_fault_that_fits_the_loss(behaviour, named):
    assert store_with_three_kills(behaviour).named_by_evidence() == named


def test_a_loss_after_the_end_of_a_fault_does_not_clear_that_fault():
    store = store_with_three_kills("forgets later")
    with store.installed():
        message = play(parse(store.scenario())).result.verdict.findings[0].sentence
    assert "An earlier fault may have prepared it" in message


@pytest.mark.long
def test_a_loss_that_only_coincides_with_a_kill_is_not_blamed_on_it():
    store = store_with_three_kills("forgets by itself")
    store.by_itself_s = 3.5
    with store.installed():
        message = play(parse(store.scenario())).result.verdict.findings[0].sentence
    assert "One run cannot rule out a coincidence" in message
    assert "This failure also comes without any fault" in store.output()


@pytest.mark.long
def test_a_fault_that_only_reveals_the_damage_is_not_the_cause():
    store = store_with_three_kills("forgets at the next start")
    store.cause = [1, 2]
    output = store.output()
    assert "does not come with that fault alone" in output
    assert "The cause" not in output


def test_a_fault_that_only_makes_the_run_longer_is_not_the_cause():
    store = store_with_three_kills("forgets by itself")
    store.lasts_s, store.by_itself_s = 9, 15
    store.timeline = [
        {"at": "1s", "do": "pause", "container": "db", "for": "8s"},
        {"at": "1s", "do": "wait", "until": "write", "within": "20s"},
        {"at": "9s", "do": "wait", "until": "write"},
    ]
    assert "This failure also comes without any fault" in store.output()


@pytest.mark.parametrize(
    ("keys", "step", "verdict"),
    [
        ({}, {"at": "2.3s", "do": "wait", "until": "write", "within": "500ms"}, "undecided"),
        ({}, {"at": "2.25s", "do": "wait", "until": "write", "within": "500ms"}, "passed"),
        ({"recovery": "400ms"}, {"at": "2.6s", "do": "pause", "container": "db", "for": "100ms"}, "passed"),
    ],
)
def test_slow_reads_after_a_recovery_do_not_count_against_the_store(keys, step, verdict):
    store = store_with_three_kills("forgets all")
    store.clients, store.read_s = 1, 0.9
    paused = "db" if verdict == "undecided" else "other"  # a write that a pause holds up is not new
    store.timeline = [{"at": "2s", "do": "pause", "container": paused, "for": "250ms"}, step]
    scenario = json.loads(store.scenario())
    scenario["traffic"][0] |= keys
    with store.installed():
        result = play(parse(json.dumps(scenario))).result
    assert result.as_json()["verdict"] == verdict, result.verdict


def test_a_run_without_a_fault_does_not_wait_long_for_its_effect():
    store = store_with_three_kills("forgets all")
    scenario = json.loads(store.scenario())
    scenario["watch"] = {"role": {"containers": ["db"], "command": ["echo", "follower"]}}
    scenario["timeline"].append({"at": "7s", "do": "wait", "until": "role=leader", "within": "60s"})
    with store.installed():
        result = play(with_selected_faults(parse(json.dumps(scenario)), FaultSelection.of((), 8))).result
    assert result.lasted_s < 20
    assert not result.verdict.findings


@pytest.mark.long
def test_the_first_fault_is_named_although_no_recovery_is_checked_without_it():
    store = store_with_three_kills("forgets the oldest")
    store.timeline, store.cause, store.clients = store.timeline[1:], [0], 2
    assert store.named_by_runs() == "right"


@pytest.mark.long
def test_writes_that_resume_in_time_and_then_break_for_good_fail_the_run():
    store = store_with_three_kills("breaks by itself")
    store.clients, store.by_itself_s = 2, 7
    assert store.named_by_runs() == "none"


@pytest.mark.long
def test_the_events_and_the_logs_are_those_of_the_harm():
    evidence = store_with_three_kills("forgets all").output().partition("What happened before:")[2]
    assert 'The cause: "docker kill db for 900ms" at 3.0 s' in evidence
    assert "scenario  docker kill db for 900ms" in evidence
    assert "the log is corrupt" in evidence
    assert " 6.0" not in evidence


def test_a_failure_is_printed_before_its_replay(monkeypatch):
    def replay(_engine, _scenario, result, **_):
        print("the replay")
        return result

    monkeypatch.setattr(SimulatorEngine, "explain_failure", replay)
    monkeypatch.setattr("shoal.cli.sim_runs.print_stderr_line", print)
    before, _ = store_with_three_kills("forgets the oldest").output().split("the replay")
    assert "Seed 0 has failed: 1 of " in before
