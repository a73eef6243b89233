"""Each check gives each of its subjects one outcome, and the verdict follows from that list."""

import json

import pytest

from shoal.engines.simulator.play import play
from shoal.judge.verdict import Finding
from shoal.report.summary import summary
from shoal.scenario.files.load import parse
from shoal.scenario.results.outcomes import Claim, merge_outcomes, verdict_of
from tests.verdicts.systems import run_in
from tests.verdicts.test_automatic_checks import FETCH, KILL, NUMBER, SERVE, SET, STOP_DB, system, watch

CLAIM = Claim("no crash", "web")
WORST_FIRST = [
    (CLAIM.violated(Finding("exit", "it crashed", 1.0)), "failed"),
    (CLAIM.unchecked("its log is cut"), "undecided"),
    (CLAIM.waived("`may_crash`", "it crashed"), "passed"),
    (CLAIM.held(), "passed"),
]


def test_a_passed_run_lists_all_that_was_checked():
    watches = watch(NUMBER, "same_at_end")
    watches["n"]["never_falls"] = True
    scenario = parse(
        system(
            SERVE, KILL, run_in("db", "true", "5s"), traffic=[FETCH | {"may_lose": "90%"}, SET], watch=watches
        )
    )
    result = play(scenario).result
    checks = result.as_json()["checks"]
    assert sorted((entry["check"], entry["subject"]) for entry in checks) == sorted(
        [
            *(
                (check, name)
                for check in ("has started", "no crash", "comes back")
                for name in scenario.containers
            ),
            *((check, "watch n") for check in ("gets answers", "same at the end", "never falls")),
            ("has an effect", '"docker kill web for 1s" at 3.0 s'),
            ("step succeeds", result.steps[1].what),
            ("keeps its limits", "fetch probe -> web"),
            ("works at the end", "fetch probe -> web, requests"),
            ("works at the end", "set from web, writes"),
            ("works at the end", "set from web, reads in web"),
            ("history is right", "set from web"),
            ("rule holds", 'at most 0 containers with "never"'),
            ("recovers", "Shoal's swarm"),
            ("no trouble of its own", "Shoal"),
        ]
    )
    assert "22 checks: 22 held, 0 violated, 0 waived, 0 unchecked" in summary(scenario, result)
    assert "it was watched for 5 s after its last start" in [entry["detail"] for entry in checks]


def test_a_waiver_is_named_in_the_summary_and_in_json():
    scenario = parse(system(SERVE, STOP_DB))
    result = play(scenario).result
    assert '  waived by "docker stop db" at 3.0 s: db is down' in summary(scenario, result)
    assert list(result.as_json()["allowed"]) == ["db is down"]


@pytest.mark.parametrize("rank", range(len(WORST_FIRST)))
def test_the_worst_outcome_of_a_subject_counts(rank):
    worst, word = WORST_FIRST[rank]
    for other, _ in WORST_FIRST[rank:]:
        for pair in ((worst, other), (other, worst)):
            assert [outcome.state for outcome in merge_outcomes(pair)] == [worst.state]
            assert verdict_of(pair).word == word


@pytest.mark.parametrize("kind", ["containers", "services"])
@pytest.mark.parametrize(("line", "word"), [("started", "undecided"), ('{"antithesis_sdk": {}}', "passed")])
def test_an_sdk_must_print_its_first_line(kind, line, word):
    fields = json.loads(system(SERVE, services={}))
    fields[kind]["api"] = {
        "command": ["sh", "-c", f"echo '{line}'; sleep 999"],
        "environment": {"ANTITHESIS_SDK_LOCAL_OUTPUT": "/dev/stdout"},
    } | ({"on": "node-1"} if kind == "containers" else {})
    verdict = play(parse(json.dumps(fields))).result.verdict
    assert (verdict.word, "wrote nothing" in str(verdict)) == (word, word == "undecided")
