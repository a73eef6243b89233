"""Which experiments `shoal try` plans, which findings fail its run, and what a saved finding asserts."""

from pathlib import Path
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from shoal.docker.compose.project import DeployableComposeProject
from shoal.scenario.results.failure_ids import failure_id
from shoal.scenario.schema import model
from shoal.scenario.schema.saved_finding import FINDING_KINDS, SavedFinding
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.saved_finding import finding_problems
from shoal.system.masking.known import known_secrets
from shoal.testbed.interface import Unsupported
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.findings import NotTested
from shoal.trial.judge.conclusions import Measured
from shoal.trial.judge.kinds import REMEDIES, new_finding
from shoal.trial.judge.recorder import ResultRecorder
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.choice import NO_DURABILITY, independent_groups, plan_experiments
from shoal.trial.plan.experiment import Method
from shoal.trial.plan.layout import scenario_for_compose_project
from shoal.trial.procedures.table import PROCEDURES
from shoal.trial.result import TESTS, CallGraphEdge, ExperimentResultRow
from shoal.trial.saved import (
    experiments_to_replay,
    options_of_scenario,
    outcome_of_replay,
    scenario_of_finding,
)
from tests.shoal.trial.logs import usual_notes

SAVED = SavedFinding(
    kind="unsafe-retry", service="web", callee="db", experiments=("web -> db: lose reply to RPUSH",)
)


def plan(**options):
    services = {name: {"image": "alpine", "networks": {"default": None}} for name in ("web", "db", "mail")}
    written = {"name": "notes", "services": services, "networks": {"default": {"name": "notes_default"}}}
    scenario = scenario_for_compose_project(written, [Path("compose.yaml")])
    links = (
        CallGraphEdge(caller=TESTS, callee="web", ports=(80,), protocols=("HTTP/1",)),
        CallGraphEdge(caller="web", callee="db", ports=(6379,), protocols=("Redis",), is_kept_open=True),
        CallGraphEdge(caller="web", callee="mail", ports=(465,), protocols=("TLS",), is_kept_open=True),
    )
    baseline = FaultFreeBaseline(tests={}, usual=usual_notes(writes=2), took_s=1.0, links=links)
    project = DeployableComposeProject.from_compose_model(written, scenario)
    return plan_experiments(project, baseline, TryCommandOptions(**options))


def names(experiments):
    return [experiment.name for experiment in experiments]


def recorder_with(kind, **options):
    recorder = ResultRecorder("notes", TryCommandOptions(**options), Mock())
    for _ in range(2):
        recorder.add_finding(new_finding(kind, "web", "It is wrong.", "db", "RPUSH"), ())
    return recorder


def test_writes_come_first_and_servers_share_the_long_outage():
    planned = names(plan().experiments)
    assert planned[:2] == ["web -> db: lose reply to RPUSH", "web -> db: lose reply to 2nd RPUSH"]
    assert [name for name in planned if "long outage" in name] == ["db, mail: long outage"]


def test_only_a_link_that_cannot_be_read_gets_the_faults_of_packets_and_is_named():
    whole = plan()
    assert [name for name in names(whole.experiments) if "drop everything" in name] == [
        "web -> mail: drop everything"
    ]
    assert [(gap.what, gap.because) for gap in whole.not_tested if gap.because != NO_DURABILITY] == [
        ("what the calls from web to mail leave half done", "Shoal cannot tell writes from reads in TLS")
    ]


def test_the_loss_of_a_host_claims_nothing_about_its_data():
    assert "whether db keeps its data in a power failure" in [gap.what for gap in plan().not_tested]


def test_a_chosen_service_is_the_only_target():
    assert {experiment.services for experiment in plan(services=("db",)).experiments} == {("db",)}


@pytest.mark.parametrize(
    ("kind", "options", "word"),
    [
        ("unsafe-retry", {}, "failed"),
        ("unsafe-retry", {"accepted": ("unsafe-retry:web:db:RPUSH",)}, "passed"),
        ("unsafe-retry", {"accepted": ("unsafe-retry:web:db:INCR",)}, "failed"),
        ("no-timeout", {}, "passed"),
        ("no-timeout", {"fail_on": "hangs"}, "failed"),
        ("retry-storm", {"fail_on": "hangs"}, "passed"),
        ("retry-storm", {"fail_on": "warnings"}, "failed"),
    ],
)
def test_one_cause_gives_one_finding_which_the_options_judge(kind, options, word):
    result = recorder_with(kind, **options).result
    assert (len(result.findings), result.verdict.word) == (1, word)


def test_a_call_that_is_retried_only_after_some_errors_shows_its_retries():
    recorder, site = recorder_with("no-timeout"), usual_notes().sites[1]
    for retries in (0, 2, 0):
        recorder.add_measurements([Measured(site, {"retries": retries, "retry_pause_s": None})])
    assert [profile.retries for profile in recorder.result.calls] == [2]


def test_a_replay_tries_the_calls_that_have_replaced_its_call():
    planned = plan().experiments
    assert names(experiments_to_replay(SAVED, planned)) == [*SAVED.experiments]
    gone = replace(SAVED, experiments=("web -> db: lose reply to INCR",))
    assert experiments_to_replay(gone, planned) == planned[:2]
    for name in ("db: explode", "cache: kill", "web -> mail: lose reply to POST /"):
        with pytest.raises(Unsupported, match=name):
            experiments_to_replay(replace(SAVED, experiments=(name,)), planned)


def test_a_replay_judges_only_its_own_finding_and_does_not_pass_with_a_gap():
    result = recorder_with("unsafe-retry").result
    (finding,) = outcome_of_replay(SAVED, result).verdict.findings
    assert failure_id(finding) == result.findings[0].id
    other = recorder_with("stays-broken")
    other.add_gaps(
        [NotTested("the timeout", "the connection broke first", SAVED.experiments[0], "no-timeout")]
    )
    assert outcome_of_replay(SAVED, other.result).state == "held"
    other.add_gaps([NotTested("the retry", "the call did not come again", SAVED.experiments[0])])
    assert outcome_of_replay(SAVED, other.result).state == "unchecked"


@pytest.mark.parametrize(
    ("keys", "wrong"),
    [
        ({}, []),
        ({"finding": replace(SAVED, kind="slow")}, [("finding", "kind")]),
        ({"finding": replace(SAVED, experiments=())}, [("finding",)]),
        ({"may_crash": True}, [("may_crash",)]),
        ({"timeline": (model.HealStep(at=Seconds()),)}, [("timeline", 0)]),
    ],
)
def test_a_key_that_the_experiments_would_ignore_is_refused(keys, wrong):
    scenario = model.Scenario(title="notes", compose="compose.yaml", **({"finding": SAVED} | keys))
    assert [key for key, _ in finding_problems(scenario)] == wrong


def test_a_secret_in_a_path_stays_out_of_the_id_that_names_the_saved_file(monkeypatch, request):
    monkeypatch.setenv("API_TOKEN", "zqxwvplumbrokt")
    request.addfinalizer(known_secrets.clear)
    known_secrets.add_environment()
    finding = new_finding("unsafe-retry", "web", "It is wrong.", "chat", "POST /hooks/zqxwvplumbrokt")
    assert finding.id == "unsafe-retry:web:chat:POST-hooks-secret-API_TOKEN"


def test_each_method_has_a_procedure_and_each_kind_a_remedy():
    assert (PROCEDURES.keys(), REMEDIES.keys()) == (set(Method), set(FINDING_KINDS))


@pytest.mark.parametrize(("tester", "folder"), [("", "shop"), ("web", "")])
def test_a_saved_scenario_keeps_the_options_that_its_experiments_need(tester, folder):
    kept = {
        "command": ("pytest",),
        "folder": folder,
        "tester": tester,
        "test_report": "r.xml",
        "settle_s": 9,
        "outage_s": 7,
    }
    scenario = scenario_of_finding(
        model.Scenario(title=""), TryCommandOptions(**kept), SAVED, "notes", tester
    )
    assert options_of_scenario(scenario, scenario.finding) == TryCommandOptions(
        **kept, copies=1, replayed=scenario.finding
    )
    assert options_of_scenario(scenario, replace(SAVED, kind="fails")).fail_on == "fails"


@pytest.mark.parametrize(
    ("fields", "state"), [({}, "violated"), ({"service": "api"}, "held"), ({"callee": "mail"}, "held")]
)
def test_a_replay_counts_the_same_breakage_under_another_kind_but_not_at_another_place(fields, state):
    saved = replace(SAVED, kind="gives-up", **fields)
    assert outcome_of_replay(saved, recorder_with("stays-broken").result).state == state


def test_a_replay_that_stops_early_does_not_pass():
    result = replace(recorder_with("no-timeout").result, stopped="the tests fail without a fault")
    assert outcome_of_replay(SAVED, result).state == "unchecked"


def test_a_chosen_caller_gets_the_faults_of_its_calls():
    assert "web -> db: lose reply to RPUSH" in names(plan(services=("web",)).experiments)


def test_a_server_is_never_away_together_with_its_caller():
    links = [CallGraphEdge(caller="api", callee="db")]
    assert independent_groups(["db", "cache", "api"], links) == [("cache", "db"), ("api",)]


def test_a_call_is_optional_only_if_it_is_so_at_every_place_and_keeps_its_first_timeout():
    recorder, site = recorder_with("no-timeout"), usual_notes().sites[1]
    for is_optional, timeout_s in ((True, 2), (False, None), (True, 9)):
        recorder.add_measurements([Measured(site, {"is_optional": is_optional, "timeout_s": timeout_s})])
    assert [(profile.is_optional, profile.timeout_s) for profile in recorder.result.calls] == [(False, 2)]


@pytest.mark.parametrize(
    ("fields", "word"),
    [
        ({"findings": ("crash:web",)}, "passed"),
        ({}, "failed"),
        ({"findings": ("hidden-exit:web",)}, "failed"),
        ({"effect": "undecided"}, "undecided"),
    ],
)
def test_fail_on_fails_spares_an_accepted_finding_and_an_undecided_row(fields, word):
    recorder = recorder_with("crash", fail_on="fails", accepted=("crash:web",))
    recorder.add_row(ExperimentResultRow(**{"service": "db", "fault": "kill", "effect": "crashes"} | fields))
    assert recorder.result.verdict.word == word
    assert (outcome_of_replay(replace(SAVED, kind="fails"), recorder.result).state == "violated") == (
        word == "failed"
    )


def test_a_replay_makes_a_fault_of_one_server_of_a_group():
    saved = replace(SAVED, experiments=("db: long outage",))
    assert names(experiments_to_replay(saved, plan().experiments)) == ["db: long outage"]
