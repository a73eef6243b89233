"""Assertions of the Antithesis SDK in the logs of containers."""

import pytest

from shoal.engines.search.seeds import SearchOptions, SeedSearch
from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse
from shoal.testbed import transcript
from tests.verdicts.ways import app, sdk_line

HELD, BROKEN = sdk_line("Always", "a", condition=True), sdk_line("Always", "a")


def played(*lines):
    return play(parse(f"title: t\nnodes: 2\nlasts: 1s\n{app(*lines)}")).result


@pytest.mark.parametrize(
    ("line", "word"),
    [
        (HELD, "passed"),
        (sdk_line("Always", "a", hit=False), "passed"),
        (sdk_line("Sometimes", "a"), "passed"),
        (sdk_line("Reachable", "a", condition=True), "passed"),
        (sdk_line("Unreachable", "a", hit=False), "passed"),
        (sdk_line("Unreachable", "a"), "failed"),
        (sdk_line("AlwaysOrUnreachable", "a"), "failed"),
        (f"loading ... {HELD}{BROKEN} done", "failed"),
        (sdk_line("Always", "a", condition=[1]), "passed"),
        (sdk_line("Always", "a", condition=[]), "failed"),
        (BROKEN[:60], "undecided"),
        ("[* antithesis-sdk-go *] Failed to truncate file at /dev/stdout: invalid argument", "undecided"),
    ],
    ids=range(12),
)
def test_each_kind_of_line_gives_its_verdict(line, word):
    assert played(line).verdict.word == word


def test_a_broken_assertion_is_reported_once_with_its_place():
    (finding,) = played(HELD, BROKEN, BROKEN).verdict.findings
    assert finding.sentence == 'app has broken the assertion Always "a" at raft.go:7: {"term": 3}'


@pytest.mark.parametrize(
    ("file", "line", "word"),
    [
        ("/sdk.json", "ready", "undecided"),
        ("/sdk.json", HELD, "passed"),
        ("/dev/stdout", "ready", "undecided"),
    ],
    ids=["unread file", "printed file", "silent SDK"],
)
def test_a_file_that_nothing_prints_is_no_pass(file, line, word):
    keys = f"on: node-2, environment: {{ANTITHESIS_SDK_LOCAL_OUTPUT: {file}}}"
    scenario = parse(f"title: t\nnodes: 2\nlasts: 1s\n{app(line).replace('on: node-2', keys)}")
    assert play(scenario).result.verdict.word == word


def test_a_cut_log_is_no_pass(monkeypatch):
    monkeypatch.setattr(transcript, "CONTAINER_LINES_MAX", 1)
    assert "assertions may be missing" in played(HELD, BROKEN).undecided[0]


def test_a_search_lists_what_no_seed_has_reached():
    first = [sdk_line("Sometimes", "once", condition=True), sdk_line("Sometimes", "never")]
    second = [sdk_line("Sometimes", "once"), sdk_line("Unreachable", "panic", hit=False)]
    search = SeedSearch(2, SearchOptions())
    list(search.yield_runs_until_limit(played(*lines) for lines in (first, second)))
    assert list(search.summary_lines(str))[1:] == [
        "3 assertions of the Antithesis SDK: 0 broken, 1 not reached",
        '  no seed has reached Sometimes "never" raft.go:7',
    ]
