"""A report draws the sites and their links, and tells what a cut has cost."""

import re
from contextlib import AbstractContextManager
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from shoal.engines.simulator.play import play
from shoal.engines.simulator.playback import record_simulation
from shoal.node.model.delays import DelayTotals
from shoal.node.model.flows import FlowCounts, FlowTotals
from shoal.node.model.overview import HostOverview, Overview, PortOverview
from shoal.report.run_page import run_page_data
from shoal.scenario.files.load import parse
from shoal.scenario.results.result import Result
from shoal.web import document
from shoal.web.load_samples import Sampling
from shoal.web.recorder import NodeStateRecorder
from shoal.web.runs import RunRecording
from tests.shoal.web.browser import EVIL, assert_accessible, button, headline, host, opened, period_rows, plot

pytestmark = [pytest.mark.slow, pytest.mark.long]

REGIONS = """
title: Three regions
sites: {eu: HOSTS, us: HOSTS, asia: HOSTS}
links:
  - {between: [eu, us], round_trip: 80ms, bandwidth: 20mbit}
  - {between: [eu, asia], round_trip: 200ms}
  - {between: [us, asia], round_trip: 140ms, loss: 20%}
machine_site: us
networks: {app: {}}
containers:
  web: {on: node-1, network: app}
  client: {on: node-MIDDLE, network: app}
  far: {on: node-LAST, network: app}
traffic:
  - {from: client, to: web, every: 100ms, timeout: 100ms}
  - {from: far, to: client, every: 200ms, timeout: 200ms, may_lose: 100%}
lasts: 20s
timeline:
  - {at: 5s, do: partition, groups: [[eu], [us]], planes: [data], for: 4s}
  - {at: 13s, do: partition, groups: [[asia], [eu, us]], for: 4s}
"""
PING_BITS = 8 * (84 + 50)
"""On a link, with the headers of VXLAN."""


def regions(hosts: int) -> str:
    return (
        REGIONS.replace("HOSTS", str(hosts)).replace("MIDDLE", str(2 * hosts)).replace("LAST", str(3 * hosts))
    )


def report_of(folder: Path, text: str, *made: RunRecording | Result) -> AbstractContextManager[Page]:
    scenario = parse(text)
    recording, result = made or record_simulation(scenario, 0)
    about = run_page_data(scenario, result, "shoal sim", recording.origin)
    (folder / "run.html").write_text(
        document.page_html(document.encode_initial_state(about, recording.journal))
    )
    return opened((folder / "run.html").as_uri())


def go_to(page: Page, seconds: float) -> None:
    page.evaluate("seconds => shoal.goTo(shoal.about.origin + seconds)", seconds)


def link(page: Page, name: str) -> Locator:
    return page.get_by_role("table", name="Links").get_by_role("row", name=name)


@pytest.mark.parametrize("hosts", [1, 4])
@pytest.mark.release
def test_links_are_the_normal_state_and_a_cut_is_shown_once(tmp_path: Path, hosts: int) -> None:
    with report_of(tmp_path, regions(hosts)) as page:
        go_to(page, 4)
        expect(headline(page)).to_contain_text("All is well")
        expect(host(page, "Site eu")).to_contain_text("etcd")
        expect(host(page, "Site us")).to_contain_text("your machine")
        for site, first in (("eu", 1), ("us", hosts + 1), ("asia", 2 * hosts + 1)):
            head = host(page, f"Site {site}").bounding_box()
            left, right = (host(page, f"node-{n}").bounding_box() for n in (first, first + hosts - 1))
            assert (head["x"], head["width"]) == pytest.approx(
                (left["x"], right["x"] + right["width"] - left["x"]), abs=1
            )
        expect(link(page, "eu ↔ us")).to_contain_text(re.compile(r"80 ms\s*20 Mbit/s\s*none\s*[\d.]+ kbit/s"))
        expect(link(page, "us ↔ asia")).to_contain_text(re.compile(r"140 ms\s*unlimited\s*20 %"))
        for seconds, words, cut in (
            (8, "The link between eu and us is cut.", 1),
            (16, "The site asia is cut off from all other sites.", 2),
        ):
            go_to(page, seconds)
            expect(headline(page)).to_contain_text(words)
            expect(link(page, "✂ cut")).to_have_count(cut)
            expect(host(page, "Site us")).not_to_contain_text("no path to etcd")
            for part in (".hosts .host", ".lane"):
                assert not re.search("[⚠✂?]", "".join(page.locator(part).all_inner_texts()))
        assert_accessible(page)


def test_the_plots_tell_what_a_cut_has_cost(tmp_path: Path) -> None:
    with report_of(tmp_path, regions(1)) as page:
        button(page, "eu ↔ us").click()
        before, during, after, *_ = period_rows(page)
        _, calm, cut, healed, *_ = period_rows(page, "Figures of")
        assert re.match("1 .*eu.*us", during["Faults"])
        assert (before["Faults"], before["Drops"], calm["Failed"]) == ("none", "0", "0")
        assert during["us → eu"] == during["eu → us"] == "0 kbit/s"
        assert int(during["Drops"]) == pytest.approx(40, abs=3) == int(cut["Failed"])
        assert float(after["us → eu"].removesuffix(" kbit/s")) == pytest.approx(PING_BITS / 100, rel=0.05)
        assert float(healed["Median"].removesuffix(" ms")) == pytest.approx(80, abs=1)
        plot(page, "client ↔ web")
        assert int(period_rows(page)[1]["Drops"]) == pytest.approx(40, abs=3)
        page.get_by_role("img", name="Throughput over time").hover(position={"x": 60, "y": 50})
        expect(page.get_by_role("region", name="Plots")).to_contain_text(" s: client → web 6.72 kbit/s")


def test_counting_does_not_change_a_simulation() -> None:
    scenario = parse(regions(1))
    assert record_simulation(scenario, 0)[1].samples == play(scenario, 0).result.samples


def test_lateness_is_told_and_an_unmeasured_time_is_no_zero(tmp_path: Path) -> None:
    recording = RunRecording()
    recorder = NodeStateRecorder(recording.journal, Sampling(1.0))
    shown = HostOverview(ports=(PortOverview(number=80, owner=EVIL, target=80),))
    uncounted = FlowCounts(switchboard=FlowTotals(since=0.0), is_partial=True)
    for second in range(10):
        recorder.advance_time(second)
        late_s = 1.6 if second > 4 else 0.0
        # One host delays the packets, and the other delivers them. The fast path counts for neither.
        for node, delays in (
            ("a", DelayTotals(delay_s=0.2)),
            ("b", DelayTotals(delivered=100, late_s=late_s)),
        ):
            recorder.record_polled_state(
                node, Overview(host=shown, recent_delays=delays, flows=uncounted), ()
            )
    text = "title: Late\nlasts: 1s"
    with report_of(tmp_path, text, recording, play(parse(text), 0).result) as page:
        lateness = page.get_by_role("status", name="Lateness")
        go_to(page, 3)
        expect(lateness).to_have_count(0)
        go_to(page, 9)
        expect(lateness).to_contain_text("16.0 ms late on average, on top of a mean delay of 2.0 ms")
        plot(page, f"port 80 of {EVIL}")
        expect(page.get_by_role("img", name="Throughput over time: not measured")).to_be_visible()
        assert period_rows(page)[0]["to the port"] == "–"
