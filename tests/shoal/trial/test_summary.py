"""What the terminal and JUnit XML show of the findings of `shoal try`."""

import json
import xml.etree.ElementTree as ElementTree
from unittest import mock

import pytest
from msgspec.structs import replace

from shoal.judge.verdict import Line
from shoal.trial.findings import CallProfile, NotTested, TryFinding
from shoal.trial.judge.kinds import new_finding
from shoal.trial.report.calls import describe_measurements
from shoal.trial.report.formats import as_json, as_junit
from shoal.trial.report.page import try_report_html
from shoal.trial.report.summary import try_report_lines
from shoal.trial.result import ExperimentResultRow, TryCommandResult

ERROR = TryFinding(
    id="unsafe-retry:web:pay:POST /charge",
    kind="unsafe-retry",
    severity="error",
    service="web",
    summary="web repeats POST /charge.",
    evidence=("It arrived twice.",),
    remedy="Use a key.",
    experiment="web -> pay: lose reply",
    fails_run=True,
    again="shoal play a.yaml",
)
ROW = ExperimentResultRow(
    service="pay", caller="web", fault="lose reply", effect="fails meanwhile", output="charged twice"
)
WARNINGS = tuple(
    TryFinding(id=name, kind="no-restart-policy", severity="warning", service=name, summary="No policy.")
    for name in ("web", "pay")
)
FOUND = TryCommandResult(
    title="shop", findings=(*WARNINGS, ERROR), rows=(replace(ROW, is_bad=True, findings=(ERROR.id,)),)
)
ACCEPTED = replace(ERROR, is_accepted=True, fails_run=False)


def test_errors_lead_and_equal_warnings_share_an_entry():
    gaps = NotTested("mail", "they use TLS"), NotTested("bank", "they use TLS")
    assert list(try_report_lines(replace(FOUND, not_tested=gaps))) == [
        "ERROR    web repeats POST /charge.",
        "  Experiment web -> pay: lose reply: fails during the fault",
        "  It arrived twice.",
        "  The tests printed:",
        "    charged twice",
        "  Remedy: Use a key.",
        "  Play it again: shoal play a.yaml",
        "  To accept it: --accept 'unsafe-retry:web:pay:POST /charge'",
        "",
        "warning  web and pay have no restart policy.",
        "  To accept it: --accept web --accept pay",
        "",
        "not tested: mail; bank, because they use TLS",
        "",
        "FAILED: 1 error, 2 warnings in 1 experiment, in 0 s; not everything was tested",
    ]
    assert as_json(FOUND)["findings"][2]["id"] == ERROR.id


def test_a_hundred_kinds_of_call_take_a_few_lines():
    calls = [CallProfile(caller="web", callee="db", protocol="mysql", kind=f"q{n}") for n in range(100)]
    calls[:12] = (replace(calls[n], is_write=True, timeout_s=5 + n / 100, retries=0) for n in range(12))
    calls[12] = replace(calls[12], timeout_s=0.01)
    assert list(try_report_lines(TryCommandResult(title="", calls=tuple(calls))))[1:-2] == [
        "  web -> db  q0 and 11 more writes: timeout 5 s, no retries",
        "  web -> db  q12: does not wait",
        "  web -> db  87 more kinds: not measured",
    ]


@pytest.mark.parametrize(
    ("fields", "shown", "verdict"),
    [
        ({"findings": (ERROR,)}, "It arrived twice", "FAILED: 1 error in"),
        ({"findings": (ACCEPTED,)}, "accepted web repeats", "PASSED: no new errors, 1 accepted in"),
        ({"findings": WARNINGS[:1]}, "warning  No policy", "PASSED: no errors, 1 warning in"),
        ({"findings": (replace(WARNINGS[0], fails_run=True),)}, "--accept web", "FAILED: 1 warning in"),
        ({"rows": (replace(ROW, is_bad=True),)}, "charged twice", "FAILED: 1 failed in"),
        ({"rows": (replace(ROW, effect="undecided", reasons=("busy",)),)}, "busy", "UNDECIDED: 1 undecided"),
        ({"rows": (replace(ROW, silent_callers=("web",)),)}, "web has not called pay again", "PASSED"),
        ({"stopped": "no start", "logs": "db: exited"}, "db: exited", "UNDECIDED: no start"),
    ],
)
def test_the_terminal_and_junit_agree(fields, shown, verdict):
    result = replace(TryCommandResult(title="shop", rows=(ROW,)), **fields)
    *lines, last = try_report_lines(result)
    root = ElementTree.fromstring(as_junit(result))
    assert last.startswith(verdict)
    assert shown in "\n".join(lines)
    assert shown in "".join(root.itertext())
    assert len(root.findall(".//failure")) == last.startswith("FAILED")
    assert len(root.findall(".//error")) == last.startswith("UNDECIDED")


@pytest.mark.parametrize("fails_run", [False, True])
def test_a_warning_about_one_default_is_printed_once_with_its_links(fails_run):
    links = ("web", "db", "Set a."), ("web", "cache", "Set b."), ("worker", "db", "Set a.")
    warnings = [
        new_finding("no-timeout", caller, f"{caller} waits.", callee, remedy=remedy, fails_run=fails_run)
        for caller, callee, remedy in links
    ]
    lines = list(try_report_lines(replace(FOUND, findings=(*warnings, ERROR))))
    assert [line for line in lines if line.startswith(("ERROR", "warning"))] == [
        "ERROR    web repeats POST /charge.",
        "warning  Callers were still waiting at the end of --outage on the links web -> db and worker -> db.",
        "warning  web waits.",
    ]
    assert "--accept no-timeout:web:db --accept no-timeout:worker:db" in "".join(lines)


def test_the_page_has_the_headline_of_the_terminal():
    result = TryCommandResult(title="shop", rows=(ROW,), not_tested=(NotTested("mail", "it uses TLS"),))
    with mock.patch("shoal.trial.report.page.page_html", json.loads):
        headline = try_report_html(result, "")["tried"]["headline"]
    assert headline == "PASSED: no errors in 1 experiment, in 0 s; not everything was tested"


def test_an_accepted_warning_stands_apart_from_its_siblings():
    lines = try_report_lines(
        replace(FOUND, findings=(replace(WARNINGS[0], is_accepted=True), WARNINGS[1]), rows=())
    )
    assert list(lines)[:3] == ["warning  No policy.", "  To accept it: --accept pay", "accepted No policy."]


def test_a_run_that_stops_after_an_error_names_what_it_has_left_out():
    result = replace(FOUND, stopped="it was interrupted", left_out=("db: kill",), notes=("one copy",))
    *lines, last = try_report_lines(result)
    assert {"left out: db: kill", "note: one copy"} <= set(lines)
    assert (last.startswith("FAILED"), last.endswith("then it stopped: it was interrupted")) == (True, True)
    assert ElementTree.fromstring(as_junit(result)).find(".//skipped/..").get("name") == "db: kill"
    assert as_json(result)["verdict"] == "failed"


def test_a_wait_without_an_end_is_not_called_a_timeout():
    measured = {"waited_s": 60, "retries": 2, "retry_pause_s": 0.5, "is_optional": True}
    assert describe_measurements(CallProfile(caller="a", callee="b", protocol="", kind="", **measured)) == (
        "still waiting after 60 s, 2 retries with a pause of 0.5 s, the tests pass without it"
    )


def test_a_failed_row_shows_its_exits_tests_and_logs():
    fields = {
        "exits": {"web": "boom"},
        "failed_tests": ("test_pay",),
        "again": "shoal play b.yaml",
        "is_bad": True,
    }
    row = replace(ROW, new_lines=(Line(at=1, who="web", what="broken pipe"),), **fields)
    printed = "\n".join(try_report_lines(TryCommandResult(title="shop", rows=(row,))))
    for text in ("web exited: boom", "Failed: test_pay", "broken pipe", "Play it again: shoal play b.yaml"):
        assert text in printed


def test_the_page_joins_equal_warnings_and_marks_each_service():
    with mock.patch("shoal.trial.report.page.page_html", json.loads):
        tried = try_report_html(FOUND, "")["tried"]
    assert [(found["accept"], found["output"]) for found in tried["findings"]] == [
        (f"--accept '{ERROR.id}'", "charged twice"),
        ("--accept web --accept pay", ""),
    ]
    assert [mark["service"] for mark in tried["marks"]] == ["web", "web", "pay"]


def test_people_read_plain_labels_and_programs_get_the_released_ones():
    row = replace(ROW, caller="", fault="away while callers start", is_bad=True, output="mine: lose host")
    gap = NotTested('the recovery from "db: lose host"', "of a lock")
    result = TryCommandResult(title="shop", rows=(row,), not_tested=(gap,), left_out=("db: drop everything",))
    text = "\n".join(try_report_lines(result))
    assert "pay: down when its clients start: fails during the fault" in text
    assert '"db: loss of its host"' in text
    assert "left out: db: drop all packets" in text
    assert "mine: lose host" in text
    (stored,) = as_json(result)["rows"]
    assert (stored["fault"], stored["effect"]) == ("away while callers start", "fails meanwhile")
    assert 'name="pay: away while callers start"' in as_junit(result)
