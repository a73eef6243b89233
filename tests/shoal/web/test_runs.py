"""The page plays a run that is over: from one file, or with forks from a server."""

import re
from pathlib import Path

import pytest
from playwright.sync_api import expect

from shoal.engines.simulator.play import play
from shoal.engines.simulator.playback import record_simulation
from shoal.judge import Finding, Verdict
from shoal.node.errors import InvalidParameter
from shoal.node.model.overview import ContainerOverview, HostOverview, Overview
from shoal.report.run_page import run_page_data
from shoal.runs.faults.fork import remove_faults_after_times
from shoal.scenario.files.load import load, parse
from shoal.scenario.results.result import Line, Result, WatchAnswer
from shoal.web import document
from shoal.web.recorder import NodeStateRecorder
from shoal.web.runs import RunRecording
from tests.node.images.terminal import Terminal
from tests.shoal.web.browser import EVIL, assert_accessible, button, details, headline, host, opened, served

pytestmark = pytest.mark.slow

EXAMPLES = Path(__file__).parents[3] / "examples"
FAILING = """
title: It fails
nodes: 2
networks: {app: {}}
containers:
  web: {on: node-1, network: app}
  client: {on: node-2, network: app}
traffic: [{from: client, to: web, every: 200ms, timeout: 200ms}]
timeline:
  - {at: 3s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 5s}
  - {at: 4s, do: expect, from: client, to: web, reachable: true}
"""


@pytest.mark.parametrize("command", ["sim", pytest.param("play", marks=pytest.mark.ignores_load)])
@pytest.mark.long
def test_a_report_opens_at_the_failure_and_plays(sh: Terminal, command: str) -> None:
    (sh.folder / "it.yaml").write_text(FAILING)
    sh(f"fails shoal {command} it.yaml --report {command}.html")
    with opened((sh.folder / f"{command}.html").as_uri(), offline=True) as page:
        expect(headline(page)).to_contain_text(re.compile("Failed at .*client pinged web"))
        expect(page.get_by_role("region", name="Result")).to_contain_text(f"shoal {command} it.yaml")
        expect(page.get_by_role("row", name="step succeeds violated")).to_contain_text("client pinged web")
        expect(page.get_by_role("list", name="Lost")).to_contain_text("fault between hosts")
        page.get_by_role("button", name=re.compile("^app ")).click()
        details(page).get_by_role("button", name="✕").first.click()
        expect(details(page)).to_contain_text("dropped at")
        assert_accessible(page)
        page.wait_for_function("() => shoal.sparks.drawn.length")
        page.emulate_media(reduced_motion="reduce")
        page.wait_for_function("() => !shoal.sparks.drawn.length")
        lasted_s = page.evaluate("shoal.journal.now - shoal.begin")  # live, the load decides this
        page.get_by_label("Moment").fill(str(round(1000 * 1.5 / lasted_s)))
        expect(headline(page)).to_contain_text("All is well")
        button(page, "Play").click()
        expect(host(page, "node-2")).to_contain_text("no path to node-1")


@pytest.mark.release
def test_a_run_goes_from_event_to_event_and_is_forked(sh: Terminal) -> None:
    with served(sh, f"{EXAMPLES}/partition.yaml") as address, opened(address) as page:
        expect(page.get_by_role("img", name="emulated container")).to_have_count(3)
        for _ in range(4):
            button(page, "Next event").click()
        expect(headline(page)).to_contain_text("node-3 is cut off")
        page.get_by_label("Moment").fill("500")
        page.get_by_role("button", name="From here, without").click()
        expect(page.get_by_role("banner")).to_contain_text("Fork")
        page.get_by_label("Moment").fill("700")
        expect(host(page, "node-3")).to_contain_text("alive")
        button(page, "Back to the original run").click()
        expect(host(page, "node-3")).to_contain_text("cut off")


@pytest.mark.parametrize("name", ["partition", "lossy-link", "node-crash", "update-and-crash"])
@pytest.mark.long
def test_to_record_a_run_does_not_change_it(name: str) -> None:
    scenario = load(EXAMPLES / f"{name}.yaml", simulated=True)
    plain, recorded = play(scenario, 3).result, record_simulation(scenario, 3)[1]
    assert (recorded.story, recorded.samples, recorded.steps) == (plain.story, plain.samples, plain.steps)


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "step", "at"), [("partition", 2, 12), ("partition", 2, 4), ("node-crash", 1, 2)]
)
def test_a_fork_has_the_same_past(name: str, step: int, at: int) -> None:
    scenario = load(EXAMPLES / f"{name}.yaml", simulated=True)
    original, fork = (
        play(variant, 3).result
        for variant in (scenario, remove_faults_after_times(scenario, [f"{step}@{at}"]))
    )
    past = [sample for sample in original.samples if sample.at + sample.took_s < at]
    assert past
    assert set(past) <= set(fork.samples)
    assert {sample.ok for sample in fork.samples if sample.at > at + 1} == {True}
    assert {sample.ok for sample in original.samples if sample.at > at + 1} == {True, False}
    with pytest.raises(InvalidParameter, match="no fault that could be left out"):
        remove_faults_after_times(scenario, [f"{step}@1000"])


@pytest.mark.long
def test_a_container_with_markup_as_its_name_stays_text(tmp_path: Path) -> None:
    """No engine permits this name, so a host must lie."""
    evil, recording = f"</script>{EVIL}", RunRecording()
    container = ContainerOverview(
        name=EVIL, image=evil, status=evil, is_simulated=False, service="", addresses={}
    )
    recorder = NodeStateRecorder(recording.journal)
    recorder.advance_time(0.0)
    recorder.record_polled_state("node-1", Overview(host=HostOverview(containers=(container,))), ())
    lines = (Line(at=0.0, who=evil, what=evil),)
    result = Result(
        title=evil,
        world=evil,
        seed=0,
        answers=(WatchAnswer(watch=evil, container=evil, at=0.0, said=evil, ok=True),),
        verdict=Verdict((Finding("step", evil, 0.0, packets=lines, printed=lines),), (evil,)),
        story=lines,
    )
    about = run_page_data(parse(FAILING.replace("It fails", f"'{evil}'")), result, evil, recording.origin)
    (file := tmp_path / "run.html").write_text(
        document.page_html(document.encode_initial_state(about, recording.journal)), "utf-8"
    )
    with opened(file.as_uri()) as page:
        host(page, "node-1").get_by_role("button", name=EVIL).click()
        expect(details(page)).to_contain_text(f"Container {EVIL}")
        expect(page.get_by_role("heading", level=1)).to_have_text(evil)
        expect(page.locator("img")).to_have_count(0)
