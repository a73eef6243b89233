"""A report's tables have one source each and all their rows, and each plot can be saved."""

import csv
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest
from playwright.sync_api import expect

from shoal.engines.simulator.playback import record_simulation
from shoal.scenario.files.load import parse
from tests.shoal.web.browser import assert_accessible, period_rows, plot
from tests.shoal.web.test_sites import go_to, report_of

pytestmark = [pytest.mark.slow, pytest.mark.long]

CUTS = "\n".join(
    f"  - {{at: {at}s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 2s}}"
    for at in range(2, 26, 4)
)
SIX_FAULTS = f"""
title: Six faults
sites: {{eu: 1, us: 1}}
links: [{{between: [eu, us], round_trip: 10ms}}]
networks: {{app: {{}}}}
containers:
  web: {{on: node-1, network: app}}
  near: {{on: node-1, network: app}}
  far: {{on: node-2, network: app}}
traffic:
  - {{from: far, to: web, every: 500ms, timeout: 200ms}}
  - {{from: near, to: web, every: 200ms}}
lasts: 26s
timeline:
{CUTS}
"""
COPIED = "table => (getSelection().selectAllChildren(table), getSelection().toString())"
LEAVES_THE_MAP = """map => [...map.querySelectorAll("text")].some((text) => text.getBBox().x < -2)"""


def test_a_report_of_six_faults_has_every_row_and_saves_its_plots(tmp_path: Path) -> None:
    recording, result = record_simulation(parse(SIX_FAULTS), 0)
    with report_of(tmp_path, SIX_FAULTS, recording, result) as page:
        periods, requests = period_rows(page), period_rows(page, "Figures of ping far")
        assert [row["Faults"].split()[0] for row in periods] == " none ".join(" 123456 ").split()
        assert "far → web" in periods[0]
        assert "Median" not in periods[0]
        during = [(row["Requests"], row["Failed"]) for row in requests if row["Period"] == "during"]
        assert during == [(str(fault.during.requests), "4") for fault in result.traffic[0].faults]
        copied = page.get_by_role("table", name="Periods").evaluate(COPIED).strip().splitlines()
        assert [line.count("\t") for line in copied] == [4] * 14
        expect(page.get_by_role("region", name="Plots")).to_contain_text("does not count computing")

        saved = {}
        for save in page.get_by_role("button", name="Save ").all():
            with page.expect_download() as download:
                save.click()
            saved[download.value.suggested_filename] = Path(download.value.path()).read_text("utf-8")
        pictures = [text for name, text in saved.items() if name.endswith(".svg")]
        assert (len(pictures), len(saved)) == (5, 12)
        assert all("does not count computing" in "".join(ET.fromstring(text).itertext()) for text in pictures)
        total, *_ = csv.DictReader(saved["figures-of-ping-far-web.csv"].splitlines())
        assert float(total["p95_s"]) == pytest.approx(result.traffic[0].total.p95_s, abs=1e-6)
        assert len(saved["latency-of-ping-far-web.csv"].splitlines()) == 1 + int(total["requests"])

        plot(page, "near ↔ web")
        assert period_rows(page, "Figures of ping near")[0]["Failed"] == "0"
        assert not page.locator(".map").evaluate(LEAVES_THE_MAP)
        go_to(page, 1)
        page.get_by_text("2 more faults").click()
        expect(page.get_by_role("region", name="Fork").get_by_role("listitem")).to_have_count(6)
        assert_accessible(page)


def test_a_double_click_sends_one_command(tmp_path: Path) -> None:
    with report_of(
        tmp_path, SIX_FAULTS.partition("lasts")[0] + "timeline:\n" + CUTS.partition("\n")[0]
    ) as page:
        page.evaluate("""() => {
            window.sent = [];
            const send = (text) => (sent.push(text), setTimeout(() => shoal.take({ reply: "done" })));
            shoal.about.can_act = true;
            shoal.change({ socket: { readyState: WebSocket.OPEN, send } });
        }""")
        page.get_by_role("button", name="From here, without").first.dblclick(delay=50)
        assert page.evaluate("sent.length") == 1
