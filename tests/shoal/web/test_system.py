"""A report begins with the user's system: its verdict, operations, roles and faults."""

import re

import pytest
from msgspec.structs import replace
from playwright.sync_api import expect

from shoal.engines.simulator.play import play
from shoal.engines.simulator.playback import record_simulation
from shoal.judge import Finding, Operation, Outcome, Verdict
from shoal.node.datapath.drops import DropReason
from shoal.report.run_page import run_page_data
from shoal.report.system_under_test import fault_time_spans, system_report_data
from shoal.scenario.files.load import parse
from shoal.scenario.results.result import SplitBrainPeriod, WatchAnswer
from shoal.scenario.results.workload_result import OperationResult, UnavailabilityPeriod, WorkloadResult
from shoal.web import document
from tests.shoal.web.browser import EVIL, assert_accessible, details, headline, opened
from tests.support.database import LISTS, Database

pytestmark = pytest.mark.slow

SWARM = """
title: Mine
nodes: 2
networks: {app: {}}
containers:
  web: {on: node-1, network: app}
  client: {on: node-2, network: app}
traffic: [{from: client, to: web, every: 200ms, timeout: 200ms}]
judge: [{printed: PANIC, at_most: 0}]
"""
CUT = f"""{SWARM}
timeline:
  - {{at: 3s, do: partition, on: [node-1], majority: false, for: 5s}}
  - {{at: 4s, do: expect, from: client, to: web, reachable: true}}
"""
SENTENCE = "1 of 99,998 confirmed writes was lost; no write succeeded for 2.0 s"
COLOURED = """(canvas, name) => {
  const wanted = getComputedStyle(canvas).getPropertyValue(name).match(/\\w\\w/g)
    .map((one) => parseInt(one, 16));
  const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.latency.height);
  for (let n = 0; n < data.length; n += 4) {
    const isIt = data[n + 3] > 150 && wanted.every((one, k) => Math.abs(one - data[n + k]) < 12);
    if (isIt) return { x: (n / 4) % canvas.width, y: Math.floor(n / 4 / canvas.width) };
  }
}"""
CUT_OFF = """() => [...document.querySelectorAll(".bar > *, .chart > span, .tracks > span")].filter((one) => {
  const own = one.getBoundingClientRect(), outer = one.parentElement.getBoundingClientRect();
  return own.top < outer.bottom - 1 && (own.right > outer.right + 1 || one.scrollWidth > one.clientWidth + 1);
}).map((one) => one.textContent)"""


def workload(operations, sentence=SENTENCE, **others):
    fields = {"verdict": Verdict((Finding("traffic", sentence, 8.0),)), "confirmed": 0, "lost": 1, **others}
    return WorkloadResult(
        name="set", model="set", sentence=sentence, began=0, ended=8, operations=tuple(operations), **fields
    )


def add(number, at, took_s, outcome="ok", **others):
    fields = {"client": "db1", "function": "add", "kind": "write", "argument": number, **others}
    return OperationResult(began=at, ended=at + took_s, outcome=outcome, **fields)


@pytest.fixture(scope="module")
def cut():
    return record_simulation(parse(CUT), 0)


@pytest.mark.release
def test_the_page_tells_what_was_lost_among_100_000_operations(cut, tmp_path):
    recording, result = cut
    operations = [add(n, n * 8e-5, 0.001 * (1 + n % 97)) for n in range(100_000)]
    operations[50_000] = add(50_000, 4.0, 0.01, is_lost=True)
    operations[20_000] = add(20_000, 1.6, 0.5, "failed", said=f"</script>{EVIL}", client=EVIL)
    operations[80_000] = add(80_000, 6.4, 0.0, "unknown")
    result = replace(
        result,
        steps=(*result.steps, replace(result.steps[0], number=99, what="skipped", said="not done: no role")),
        workloads=(workload(operations, outages=(UnavailabilityPeriod(kind="write", began=5, ended=7),)),),
        answers=tuple(
            WatchAnswer(watch="role", container=name, at=at, said=said, ok=True)
            for name, at, said in (("db1", 0, "master"), ("db2", 0, EVIL), ("db2", 5, "master"))
        ),
        rivals=(SplitBrainPeriod(watch="role", value="master", containers=("db1", "db2"), began=5, ended=7),),
    )
    inside = document.encode_initial_state(
        run_page_data(parse(CUT), result, "again", recording.origin), recording.journal
    )
    (file := tmp_path / "run.html").write_text(document.page_html(inside), "utf-8")
    with opened(file.as_uri()) as page:
        expect(page.get_by_role("status").first).to_have_text(f"✕ {SENTENCE}")
        system, writes = page.get_by_role("region", name="Your system"), page.get_by_label("Writes").first
        for text in (
            "3.0 to 8.0 s: cut on node-1",
            "99,998 confirmed",
            "5.0 to 7.0 s: no write succeeded for 2.0 s",
            "5.0 to 7.0 s: db1 and db2 both had role=master",
        ):
            expect(system).to_contain_text(text)
        canvas = writes.locator("canvas")
        marks = (
            ("--lost", "add 50000; 10 ms; confirmed, then lost"),
            ("--failed", f"{EVIL}: add 20000; 500 ms; failed: </script>{EVIL}"),
            ("--unknown", "add 80000; no reply; unknown"),
        )
        places = [canvas.evaluate(COLOURED, colour) for colour, _ in marks]
        writes.get_by_label("confirmed").first.uncheck()
        for (colour, told), place in zip(marks, places, strict=True):
            assert place, f"the one mark in {colour} is not drawn, or others cover it"
            canvas.hover(position=place)
            expect(writes.locator(".tip")).to_contain_text(told)

        page.get_by_role("button", name=re.compile("^app ")).click()
        details(page).get_by_role("button", name="✕").first.click()
        page.evaluate("document.querySelectorAll('details').forEach((one) => (one.open = true))")
        expect(system).to_contain_text(f"1 × failed: </script>{EVIL}")
        text = page.locator("body").inner_text().replace("docker_gwbridge", "")  # Docker's own name
        assert "as fault between hosts" in text
        expect(page.get_by_role("row", name="skipped").get_by_role("cell").last).to_have_text(
            "⚠ not done: no role"
        )
        names = [drop.value for drop in DropReason if "_" in drop.value] + [
            "not_arrived",
            "cable",
            "underlay",
        ]
        assert [name for name in names if name in text] == []
        assert re.findall(r"\b[a-z]+_[a-z_]+\b|undefined|NaN|\[object", text) == []
        expect(page.locator("img")).to_have_count(0)

        page.evaluate("shoal.goTo(shoal.about.origin + 1)")
        expect(headline(page)).to_have_text("At this moment, all hosts run, and no network fault is active.")
        assert_accessible(page)
        assert page.evaluate(CUT_OFF) == []
        page.set_viewport_size({"width": 390, "height": 800})
        assert page.evaluate(CUT_OFF) == []
        assert system.evaluate("one => one.scrollWidth <= one.clientWidth")


@pytest.mark.long
def test_a_band_ends_when_its_fault_does():
    scenario = parse(f"""{SWARM}
timeline:
  - {{at: 1s, do: partition, on: [node-1], for: 6s, id: first}}
  - {{at: 1s, do: delay, on: [node-1], delay: 10ms, for: 2s}}
  - {{at: 2s, do: heal, ids: [first]}}
  - {{at: 4s, do: kill, container: web}}
  - {{at: 5s, do: kill, node: node-2}}
  - {{at: 6s, do: start, container: web}}
  - {{at: 7s, do: start, node: node-2}}
""")
    bands = [*fault_time_spans(play(scenario).result)]
    assert [(round(band["from"]), round(band["until"])) for band in bands] == [(1, 2), (1, 3), (4, 6), (5, 7)]
    assert [" ".join(band["details"]).count(" early") for band in bands] == [1, 0, 0, 0]


@pytest.mark.long
def test_a_stale_read_is_marked_and_losses_without_a_mark_are_told(cut):
    read = add(None, 2.0, 0.1, function="read", kind="read", result=1)
    stale = Operation(client="db1", function="read", begin=2.0, end=2.1, outcome=Outcome.OK)
    verdict = Verdict((Finding("traffic", "stale", 2.1, (stale,)),))
    result = replace(cut[1], workloads=(workload([add(2, 1.0, 0.1), read], verdict=verdict),))
    system = system_report_data(parse(CUT), result)
    assert [plot["points"][0][2] for plot in system["plots"][:2]] == ["ok", "wrong"]
    assert system["notes"] == ["set: it is not known which writes were lost, so none is marked"]


@pytest.mark.long
def test_the_page_draws_a_cycle_and_tells_a_slow_answer_from_an_outage(cut, tmp_path):
    recording, result = cut
    (lists,) = Database().played("committed", LISTS).workloads
    slow, out = (
        UnavailabilityPeriod(kind="write", began=1, ended=3, is_slow=True),
        UnavailabilityPeriod(kind="write", began=5, ended=7),
    )
    result = replace(result, workloads=(replace(lists, outages=(slow, out)),), verdict=lists.verdict)
    inside = document.encode_initial_state(
        run_page_data(parse(CUT), result, "again", recording.origin), recording.journal
    )
    (file := tmp_path / "run.html").write_text(document.page_html(inside), "utf-8")
    with opened(file.as_uri()) as page:
        cycle = page.get_by_role("figure", name="G-single")
        expect(cycle.locator(".transaction")).to_have_count(2)
        expect(cycle.locator(".arrow")).to_contain_text("read → write, key")
        expect(cycle).to_contain_text(lists.anomalies[0].sentence)
        system = page.get_by_role("region", name="Your system")
        expect(system).to_contain_text("5.0 to 7.0 s: no write succeeded for 2.0 s")
        expect(system).to_contain_text("1 slow answer")
        expect(system).not_to_contain_text("1.0 to 3.0 s: no write")
        assert_accessible(page)


@pytest.mark.long
def test_the_charts_end_with_the_workload_and_come_before_the_notes(cut, tmp_path):
    recording, result = cut
    writes = workload([add(number, number, 0.01) for number in range(9)])
    result = replace(result, lasted_s=100, workloads=(writes,), notes=("an image was copied",))
    inside = document.encode_initial_state(
        run_page_data(parse(CUT), result, "again", recording.origin), recording.journal
    )
    (file := tmp_path / "run.html").write_text(document.page_html(inside), "utf-8")
    with opened(file.as_uri()) as page:
        chart = page.get_by_label("Writes").first
        last_tick_s = float(chart.locator(".axis span").last.inner_text().split()[0])
        assert 8 <= last_tick_s < 20
        note = page.get_by_role("region", name="Your system").get_by_text("an image was copied")
        assert note.bounding_box()["y"] > chart.bounding_box()["y"]
