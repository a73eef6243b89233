"""The page, the plot and the XML that runs are reported in."""

import json
import re
import xml.etree.ElementTree as ElementTree
from html.parser import HTMLParser
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.engines.simulator.play import play
from shoal.judge import Finding, Verdict
from shoal.report.junit import junit
from shoal.report.markup import tag
from shoal.report.reconvergence import collect_recovery_times
from shoal.report.run_page import run_page_data
from shoal.report.summary import summary
from shoal.scenario.files.load import parse
from shoal.scenario.results.result import (
    Line,
    Result,
    Sample,
    StepResult,
    SwarmRecoveryMeasurement,
    WatchAnswer,
)
from shoal.scenario.schema.model import Scenario
from tests.support.measured import result_of
from tests.tools.defects.defects import DEFECTS
from tests.tools.defects.explore import scenario as planted

EVIL = '</title><script>alert("1")</script>&'
STORY = f"""
title: '{EVIL}'
about: '{EVIL}'
nodes: 2
networks: {{app: {{}}}}
containers:
  web: {{on: node-1, network: app}}
  client: {{on: node-2, network: app}}
traffic:
  - {{from: client, to: web, every: 200ms, timeout: 200ms}}
timeline:
  - {{at: 0s, do: expect, from: client, to: web, reachable: true, within: 2s}}
  - {{at: 1s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 2s}}
  - {{at: 2s, do: expect, from: client, to: web, reachable: true}}
  - {{at: 2s, do: exec, container: client, command: [echo, '{EVIL}'], prints: script}}
  - {{at: 4s, do: kill, node: node-1}}
  - {{at: 9s, do: start, node: node-1}}
"""


class Page(HTMLParser):
    """What a browser would make of it."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.open: list[str] = []
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.words: list[str] = []
        self.feed(text)
        self.close()

    def handle_starttag(self, name: str, attributes: list[tuple[str, str | None]]) -> None:
        self.tags.append((name, dict(attributes)))
        if name not in ("meta", "link"):
            self.open.append(name)

    def handle_startendtag(self, name: str, attributes: list[tuple[str, str | None]]) -> None:
        self.tags.append((name, dict(attributes)))

    def handle_endtag(self, name: str) -> None:
        assert self.open.pop() == name

    def handle_data(self, data: str) -> None:
        self.words.append(data)


@pytest.fixture(scope="module")
def scenario() -> Scenario:
    return parse(STORY)


@pytest.fixture(scope="module")
def result(scenario: Scenario) -> Result:
    return play(scenario, seed=3).result


def shown(scenario: Scenario, result: Result) -> str:
    """What the page gets beside its journal. tests/shoal/web looks at it in a browser."""
    return msgspec.json.encode(run_page_data(scenario, result, "again"), enc_hook=float).decode()


def test_the_page_tells_the_run(scenario: Scenario, result: Result) -> None:
    text = shown(scenario, result)
    assert "client pinged web" in text, "which expectation was missed, and how"
    assert "LOST on the way" in text, "and where the packet was last seen"
    assert "node-1 loses its power" in text
    lane = json.loads(text)["run"]["lanes"]["ping client → web"]
    assert sum(not ok for _, ok, _ in lane) >= 2, "the cut and the outage show in who reached whom"


def test_the_page_shows_how_many_tasks_of_a_service_run_and_where() -> None:
    scenario = parse("""
        title: A service grows
        services: {web: {image: nginx}}
        timeline:
          - {at: 1s, do: scale, service: web, replicas: 3}
          - {at: 5s, do: update-service, service: web, image: nosuch}
          - {at: 9s, do: remove-service, service: web}
          - {at: 12s, do: heal}
    """)
    result = play(scenario).result
    told = [(answer.watch, answer.said, answer.ok) for answer in result.answers]
    assert told[0] == ("tasks of web", "1 of 1 on node-1", True)
    assert ("tasks of web", "3 of 3 on node-1, node-2, node-3", True) in told
    assert ("update of web", "paused", False) in told
    assert told[-1][1] == "removed"
    assert "tasks of web: 3 of 3 on node-1, node-2, node-3" in [line.what for line in result.story]
    lanes = json.loads(shown(scenario, result))["run"]["lanes"]
    assert set(lanes) == {"tasks of web", "update of web"}
    assert "3 of 3 on node-1, node-2, node-3" in [said for *_, said in lanes["tasks of web"]]


@pytest.mark.long
def test_a_broken_invariant_comes_with_what_was_done_to_the_store_before_it() -> None:
    defect = DEFECTS["released-twice"]
    with defect.plant():
        result = play(planted(defect.scenario), seed=1).result
    first = result.failures[0]
    address, _ = re.findall(r"has (\S+) in network (\S+), but in the store this address is free", first.text)[
        0
    ]
    culprit = re.compile(
        rf"swarm store: watch event of revision \d+: delete addresses/\w+/{re.escape(address)}"
    )
    assert culprit.search("\n".join(summary(planted(defect.scenario), result, "again")))
    assert culprit.search(shown(planted(defect.scenario), result))


def test_what_a_first_look_finds_comes_with_what_was_done_while_the_scenario_was_set_up() -> None:
    defect = DEFECTS["address-without-compare"]
    with defect.plant():
        result = play(planted(defect.scenario), seed=1).result
    told = "\n".join(summary(planted(defect.scenario), result, "again"))
    assert re.search(
        r" -0\.\d+s  node-\d +swarm store: watch event of revision \d+: put addresses/\w+/10\.0\.1\.2, ", told
    )


def test_the_page_and_the_summary_show_who_answered_what_when(scenario: Scenario) -> None:
    said = (("m1", "etcd-2", 0.0, True), ("m1", "no answer", 4.0, False), ("m3", "etcd-2", 0.0, True))
    answers = tuple(
        WatchAnswer(watch="leader", container=name, at=at, said=text, ok=ok) for name, text, at, ok in said
    )
    result = Result(title="x", world="live", seed=0, lasted_s=10.0, answers=answers)
    assert json.loads(shown(scenario, result))["run"]["lanes"] == {
        "leader in m1": [[0.0, True, "etcd-2"], [4.0, False, "no answer"]],
        "leader in m3": [[0.0, True, "etcd-2"]],
    }
    assert "leader in m1: etcd-2 (0.0 s) -> no answer (4.0 s)" in list(summary(scenario, result))


def test_every_value_of_a_result_is_escaped() -> None:
    line = Line(at=0.0, who=EVIL, what=EVIL)
    lines = (line,)
    failed = Finding("step", EVIL, 0.0, subject="0", packets=lines, exchanges=lines, printed=lines)
    result = Result(
        title=EVIL,
        world=EVIL,
        seed=0,
        recoveries=(SwarmRecoveryMeasurement(step=1, what=EVIL, ended=0.0, after_s=None, reason=EVIL),),
        answers=(WatchAnswer(watch=EVIL, container=EVIL, at=0.0, said=EVIL, ok=True),),
        broken=(Finding("invariant", EVIL, 0.0, subject=EVIL),),
        verdict=Verdict((failed,), (EVIL,)),
        story=(line,),
    )
    suites = ElementTree.fromstring(junit([result]))
    assert EVIL in suites[0].attrib["name"]
    assert tag("p", EVIL, title='"><script>', cls="a") == (
        '<p title="&quot;&gt;&lt;script&gt;" class="a">'
        "&lt;/title&gt;&lt;script&gt;alert(&quot;1&quot;)&lt;/script&gt;&amp;</p>"
    )


def test_junit_has_a_case_for_each_step_and_what_failed(scenario: Scenario, result: Result) -> None:
    (suite,) = ElementTree.fromstring(junit([result]))
    cases = {case.attrib["name"]: case for case in suite.iter("testcase")}
    assert "stubs stood in" in suite.findtext("system-out", "")
    assert len(cases) == len(scenario.timeline) + 3
    failed = [name for name, case in cases.items() if case.find("failure") is not None]
    assert failed == ["3. expect: client reaches web"]
    assert suite.attrib["failures"] == "1"
    strange = msgspec.structs.replace(result, title="a\x00b\x1b")
    assert ElementTree.fromstring(junit([strange]))[0].attrib["name"].startswith("a?b?")


def test_recovering_is_measured_for_tables_names_and_reachability(result: Result) -> None:
    cut, outage = result.recoveries
    assert cut.what.startswith("cut")
    for recovery in (cut, outage):
        assert recovery.tables_s is not None
        assert recovery.names_s is not None
        assert recovery.after_s is not None
        assert 0 <= recovery.tables_s <= recovery.names_s <= recovery.after_s < 5
    assert (outage.after_s or 0) > 0


def test_quantiles_are_those_of_the_seeds_that_recovered() -> None:
    def run(after_s: float | None) -> Result:
        recovered = SwarmRecoveryMeasurement(
            step=0, what="cut", ended=1.0, after_s=after_s, tables_s=0.0, names_s=0.5
        )
        return Result(title="t", world="simulated", seed=0, recoveries=(recovered,))

    tables, names, reachable = collect_recovery_times([run(float(n)) for n in range(1, 11)] + [run(None)])
    assert (tables.measure, tables.percentile(90), names.percentile(50)) == ("tables", 0.0, 0.5)
    assert (reachable.never, reachable.percentile(50), reachable.percentile(90)) == (1, 5.0, 9.0)


@pytest.mark.long
def test_a_large_run_makes_a_page_of_bounded_size() -> None:
    loss = "  - {at: 1s, do: loss, rate: 0.1, for: 1s}\n"
    wishes = "nodes: 200\nnetworks: {app: {}}\ncontainers: {a: {on: node-1, network: app}}\n"
    traffic = "traffic: [{from: a, to: a, every: 1ms}]\n"
    scenario = parse(f"title: large\n{wishes}{traffic}timeline:\n{loss * 300}")
    samples = tuple(Sample(traffic=0, at=n / 1000, took_s=0.0, ok=bool(n % 2)) for n in range(150_000))
    steps = tuple(
        StepResult(number=n, kind="loss", what="lossy", began=1.0, ended=1.0)
        for n in range(len(scenario.timeline))
    )
    result = result_of(samples, world="simulated", lasted_s=50.0, steps=steps)
    text = shown(scenario, result)
    (plot,) = json.loads(text)["run"]["plots"]
    assert (len(plot["points"]), plot["counts"]) == (20_000, {"ok": 75_000, "failed": 75_000})
    assert len(text) - len(json.dumps(plot, separators=(",", ":"))) < 200_000
    assert "149600 more changes are not shown" in text


@pytest.mark.slow
@pytest.mark.long
def test_the_command_writes_them(tmp_path: Path) -> None:
    file, html, xml = tmp_path / "s.yaml", tmp_path / "r.html", tmp_path / "r.xml"
    file.write_text(STORY)
    done = CliRunner().invoke(shoal, ["sim", str(file), "--report", str(html), "--junit", str(xml)])
    assert f"The report is in {html}." in done.stderr
    assert Page(html.read_text()).open == []
    assert ElementTree.parse(xml).getroot().tag == "testsuites"
    arguments = ["sim", str(file), "--seeds", "3", "--reconvergence", "--json", "--report", str(html)]
    figures = json.loads(CliRunner().invoke(shoal, arguments).stdout)
    assert {row["measure"] for row in figures} == {"tables", "names", "all reachable"}
    assert [(row["seeds"], len(row["all_s"]) + row["never"]) for row in figures] == [(3, 3)] * len(figures)
    assert len([name for name, _ in Page(html.read_text()).tags if name == "svg"]) == 2, "a plot a fault"
    table = CliRunner().invoke(shoal, ["sim", str(file), "--seeds", "3", "--reconvergence"])
    assert [line.split()[0] for line in table.stdout.splitlines()].count("names") == 2, "a row a measure"
    assert "0 seeds passed, 3 failed." in table.stdout
    assert f"Next: shoal sim {file} --seed 0\n" in table.stderr, "one that fails"


@pytest.mark.long
def test_reachability_that_was_not_pinged_has_no_recovery_time(tmp_path):
    (file := tmp_path / "overlap.yaml").write_text(
        "title: x\nnetworks: {app: {}}\n"
        "containers: {aa: {on: node-1, network: app}, bb: {on: node-2, network: app}}\n"
        "traffic: [{from: aa, to: bb, every: 100ms}]\n"
        "timeline: [{at: 0s, do: delay, delay: 1ms, for: 1s}, {at: 0s, do: delay, delay: 2ms, for: 5s}]\n"
    )
    arguments = ["sim", str(file), "--seeds", "1", "--reconvergence", "--json"]
    rows = json.loads(CliRunner().invoke(shoal, arguments).stdout)
    assert [(row["seeds"], "max_s" in row) for row in rows if row["measure"] == "all reachable"] == [
        (0, False),
        (1, True),
    ]


def test_junit_keeps_characters_beyond_the_basic_plane(tmp_path):
    (file := tmp_path / "a.yaml").write_text("title: \U00020bb7 \U0001f600\nnodes: 1\n", "utf-8")
    CliRunner().invoke(shoal, ["sim", str(file), "--junit", str(tmp_path / "a.xml")])
    assert "\U00020bb7 \U0001f600" in ElementTree.parse(tmp_path / "a.xml").getroot()[0].get("name")
