"""The drawing tells the truth, stands still, and fits on a projector."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from shoal.engines.simulator.playback import record_simulation
from shoal.node.chaos.faults import Fault, Scope
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.chaos.table import ActiveFault
from shoal.node.model.overview import ContainerOverview, HostOverview, NetworkOverview, Overview
from shoal.report.run_page import run_page_data
from shoal.scenario.files.load import parse
from shoal.scenario.results.result import Result
from shoal.web import document
from shoal.web.recorder import NodeStateRecorder
from shoal.web.runs import RunRecording
from tests.node.images.terminal import Terminal
from tests.shoal.web.browser import assert_accessible, button, details, headline, host, opened

pytestmark = [pytest.mark.slow, pytest.mark.long]

CUTS = parse("""
title: Two cuts
nodes: 5
networks: {app: {}}
containers:
  web: {on: node-1, network: app}
  client: {on: node-3, network: app}
traffic: [{from: client, to: web, every: 100ms, timeout: 100ms}]
timeline:
  - {at: 3s, do: partition, groups: [[node-1], [node-3]], planes: [data], for: 2s}
  - {at: 6s, do: partition, groups: [[node-1, node-2], [node-3, node-4, node-5]], planes: [data], for: 2s}
""")
RED_COLUMNS = """() => {
  const canvas = document.querySelector("canvas"), { width, height } = canvas;
  const { data } = canvas.getContext("2d").getImageData(0, 0, width, height), found = new Set();
  for (let n = 0; n < data.length; n += 4) if (data[n] > data[n + 1] + 100) found.add((n / 4) % width);
  return found.size && [...found].map((x) => x + canvas.getBoundingClientRect().left);
}"""


@pytest.fixture(scope="module")
def played_cuts() -> tuple[RunRecording, Result]:
    return record_simulation(CUTS, 0)


@pytest.fixture
def small_screen(tmp_path: Path, played_cuts: tuple[RunRecording, Result]) -> Iterator[Page]:
    with opened(report(tmp_path, *played_cuts)) as page:
        page.set_viewport_size({"width": 1280, "height": 720})
        yield page


def report(folder: Path, recording: RunRecording, result: Result) -> str:
    inside = document.encode_initial_state(
        run_page_data(CUTS, result, "shoal sim", recording.origin), recording.journal
    )
    (file := folder / "run.html").write_text(document.page_html(inside), "utf-8")
    return file.as_uri()


def go_to(page: Page, seconds: float) -> None:
    page.evaluate("seconds => shoal.goTo(shoal.about.origin + seconds)", seconds)


def dashed(page: Page) -> list[int]:
    """The numbers of the hosts beside which the lane app is dashed."""
    cells = page.locator("[data-network=app] .cell").all()
    painted = [cell.evaluate("one => getComputedStyle(one).backgroundImage") for cell in cells]
    return [number for number, paint in enumerate(painted, 1) if "repeating" in paint]


def test_a_lane_is_dashed_only_where_nothing_passes_and_no_host_moves(small_screen: Page) -> None:
    places = [group.bounding_box() for group in small_screen.get_by_role("group", name="node-").all()]
    go_to(small_screen, 4.5)
    assert dashed(small_screen) == [], "node-2 still reaches both"
    expect(small_screen.locator("[data-network=app]").get_by_text("✂ partly")).to_have_count(2)
    go_to(small_screen, 7.5)
    assert dashed(small_screen) == [2, 3]
    problem = host(small_screen, "node-1").get_by_text("no path to")
    assert problem.evaluate("one => one.scrollHeight <= one.clientHeight + 1"), "all of it can be read"
    assert [group.bounding_box() for group in small_screen.get_by_role("group", name="node-").all()] == places


def test_traffic_is_thick_drops_burst_at_their_host_and_time_goes_slowly(small_screen: Page) -> None:
    thickness = "one => parseFloat(one.style.getPropertyValue('--thickness'))"
    go_to(small_screen, 2.9)
    busy, idle = (
        small_screen.locator(f"[data-network={name}]").evaluate(thickness) for name in ("app", "lan")
    )
    assert busy > idle
    go_to(small_screen, 4.5)
    red, card = (
        small_screen.wait_for_function(RED_COLUMNS).json_value(),
        host(small_screen, "node-3").bounding_box(),
    )
    assert card is not None
    assert card["x"] < max(red) < card["x"] + card["width"]
    expect(small_screen.get_by_text("Drops on node-3: fault between hosts")).to_be_in_viewport()
    small_screen.get_by_label("Speed").select_option("0.01 ×")
    begun = small_screen.evaluate("performance.now()")
    button(small_screen, "Play").click()
    small_screen.wait_for_function("() => shoal.moment - shoal.about.origin > 4.503")
    assert small_screen.evaluate("performance.now()") - begun > 250


def test_a_spark_cannot_be_selected_through_what_covers_it(small_screen: Page) -> None:
    go_to(small_screen, 2.9)
    spark = small_screen.wait_for_function(
        "() => shoal.sparksAt === shoal.moment && shoal.sparks.drawn[0]"
    ).json_value()
    board = small_screen.locator(".board").bounding_box()
    assert board is not None
    point = {"clientX": board["x"] + spark["x"], "clientY": board["y"] + spark["y"]}
    details(small_screen).dispatch_event("pointerdown", point)
    expect(details(small_screen)).to_contain_text("What you can do")
    small_screen.mouse.click(point["clientX"], point["clientY"])
    expect(details(small_screen)).to_contain_text("Its path")


def test_a_report_runs_no_other_script(small_screen: Page, tmp_path: Path) -> None:
    file = tmp_path / "run.html"
    file.write_text(file.read_text("utf-8") + "<script>window.ran = true</script>", "utf-8")
    other = small_screen.context.browser.new_page()  # type: ignore[union-attr]
    with other.expect_console_message(lambda said: "Content Security Policy" in said.text):
        other.goto(file.as_uri())
    expect(headline(other)).to_be_visible()
    assert other.evaluate("window.ran") is None


@pytest.mark.release
def test_fifty_hosts_are_seen_at_once(tmp_path: Path) -> None:
    recorder = NodeStateRecorder((recording := RunRecording()).journal)
    recorder.advance_time(0.0)
    many = tuple(
        ContainerOverview(name=f"c{n}", image="nginx", status="running", is_simulated=False)
        for n in range(20)
    )
    for number in range(1, 51):
        recorder.record_polled_state(f"node-{number}", Overview(host=HostOverview(containers=many)), ())
    recorder.record_unresponsive_node("node-37", "dead")
    with opened(report(tmp_path, recording, Result(title="Large", world="live", seed=0))) as page:
        page.set_viewport_size({"width": 1280, "height": 720})
        for part in (host(page, "node-1"), host(page, "node-50"), page.get_by_label("Moment")):
            expect(part).to_be_in_viewport(ratio=0.9)
        host(page, "node-37").get_by_role("button", name="dead").click()
        expect(details(page).get_by_role("img", name="real container")).to_have_count(20)
        assert_accessible(page)


@pytest.fixture
def changing(tmp_path: Path) -> Iterator[Page]:
    """After 1 s, a host and a container appear before the others, and the first network and fault end."""
    recorder = NodeStateRecorder((recording := RunRecording()).journal)
    for at, hosts, containers, networks in (
        (0.0, ["node-2", "node-3"], ["b", "c"], ["old", "app"]),
        (1.0, ["node-1", "node-2", "node-3"], ["a", "b", "c"], ["app"]),
    ):
        recorder.advance_time(at)
        for name in hosts:
            overview = HostOverview(
                containers=tuple(
                    ContainerOverview(name=name, image="nginx", status="running", is_simulated=False)
                    for name in containers
                ),
                networks={name: NetworkOverview(driver="overlay") for name in networks},
            )
            faults = [ActiveFault(Fault(name, Loss(0.1), Scope(), 0.0, 9.0), 9.0, 0) for name in networks]
            recorder.record_polled_state(name, Overview(host=overview), faults)
    with opened(report(tmp_path, recording, Result(title="Changing", world="live", seed=0))) as page:
        yield page


def test_the_focus_stays_with_its_name_when_others_come_and_go(changing: Page) -> None:
    host(changing, "node-2").get_by_role("button").first.click()
    changing.evaluate("Object.defineProperty(shoal, 'canAct', {value: true}); shoal.about.command = '{}'")
    for focused in (
        host(changing, "node-2").get_by_role("button").first,
        host(changing, "node-2").get_by_role("button", name="container b"),
        details(changing).get_by_role("button", name="container b"),
        changing.get_by_role("button", name=re.compile("^app ")),
        changing.get_by_role("listitem").filter(has_text="heal app").get_by_role("button").first,
    ):
        go_to(changing, 0)
        focused.focus()
        go_to(changing, 1)
        assert focused.evaluate("one => one === document.activeElement"), focused


def test_nothing_moves_while_a_button_is_pressed(changing: Page) -> None:
    host(changing, "node-2").get_by_role("button").first.hover()
    changing.mouse.down()
    changing.evaluate("Object.assign(shoal, {moment: 1, isStale: true, renderedAt: -Infinity}).animate(0)")
    changing.mouse.up()
    assert details(changing).get_by_role("heading").inner_text() == "Host node-2"
    expect(host(changing, "node-1")).to_be_visible()


@pytest.mark.release
def test_the_replay_of_a_lab_shows_all_nodes_and_their_messages(sh: Terminal) -> None:
    sh("shoal lab start 10-broadcast; cd lab-10-broadcast; shoal lab replay long-cut || test -s replay.html")
    with opened((sh.folder / "lab-10-broadcast/replay.html").as_uri()) as page:
        expect(headline(page)).to_contain_text("refuses topology")
        expect(host(page, "n3")).to_be_visible()
        page.get_by_role("button", name=re.compile("^lan ")).click()
        details(page).get_by_role("button", name="topology").first.click()
        expect(details(page)).to_contain_text("→")


def test_an_encrypted_network_is_marked_and_both_families_are_shown(tmp_path: Path) -> None:
    both = parse("""
title: Both
nodes: 2
networks:
  safe: {options: {encrypted: ""}}
  clear: {}
  six: {driver: bridge, on: [node-1], enable_ipv6: true}
containers:
  web: {on: node-1, network: safe, image: nginx}
  probe: {on: node-2, network: safe}
  both: {on: node-1, network: six}
  other: {on: node-2, network: clear}
timeline: [{at: 1s, do: expect, from: probe, to: web, reachable: true}]
""")
    with opened(report(tmp_path, *record_simulation(both, 0))) as page:
        go_to(page, 1)
        expect(page.locator("[data-network=clear]")).not_to_contain_text("encrypted")
        expect(host(page, "node-1")).to_contain_text(re.compile(r"both\s+[\d.]+fd[\da-f:]+"))
        page.get_by_role("button", name=re.compile("^safe encrypted")).click()
        expect(details(page)).to_contain_text("encrypted overlay")


def test_the_headline_says_or_back_only_if_that_is_true_for_all(tmp_path: Path) -> None:
    cuts = parse("""
title: One cut goes both ways, and one does not
nodes: 4
timeline:
  - {at: 1s, do: partition, groups: [[node-1], [node-3]], planes: [data], for: 2s}
  - {at: 1s, do: partition, groups: [[node-2], [node-3]], planes: [data], one_way: true, for: 2s}
""")
    with opened(report(tmp_path, *record_simulation(cuts, 0))) as page:
        go_to(page, 2)
        expect(headline(page)).to_contain_text("No overlay packet gets from node-1 and node-2 to node-3.")


def test_an_undecided_run_says_so_at_its_end(tmp_path: Path) -> None:
    idle = parse("title: Idle\nnodes: 1\ntimeline: [{at: 1s, do: name-server-silent, for: 1s}]")
    with opened(report(tmp_path, *record_simulation(idle, 0))) as page:
        expect(page.locator("header .chip")).to_have_text("UNDECIDED")
        go_to(page, 2)
        expect(headline(page)).to_contain_text("touched nothing")
