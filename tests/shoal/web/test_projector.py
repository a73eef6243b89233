"""At 1280 by 720, generated swarms with faults are all in sight, and no text is covered or clipped."""

import itertools
import random
from pathlib import Path

import pytest
from playwright.sync_api import expect

from shoal.node.chaos.faults import Fault, Scope
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.chaos.table import ActiveFault
from shoal.node.model.overview import ContainerOverview, HostOverview, NetworkOverview, Overview
from shoal.scenario.results.result import Result
from shoal.web.recorder import NodeStateRecorder
from shoal.web.runs import RunRecording
from tests.shoal.web.browser import opened
from tests.shoal.web.test_drawing import go_to, report

pytestmark = [pytest.mark.slow, pytest.mark.long]

SERVICES = "storefront", "payments", "inventory", "db"
NETWORKS = {name: NetworkOverview(driver="overlay") for name in ("ingress", "front", "back")}
FLAWS = """(selector) => {
  const flaws = [], lines = [];
  const texts = document.createTreeWalker(document.querySelector(selector), NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const node = texts.currentNode, text = node.data.trim(), range = new Range();
    range.selectNode(node);
    for (const box of text ? range.getClientRects() : []) {
      const leaves = (frame) => box.left < frame.left - 1 || box.right > frame.right + 1
        || box.top < frame.top - 2 || box.bottom > frame.bottom + 2;
      if (leaves(new DOMRect(0, 0, innerWidth, innerHeight))) flaws.push(`out of sight: ${text}`);
      if (parseFloat(getComputedStyle(node.parentElement).fontSize) < 14) flaws.push(`small: ${text}`);
      for (let around = node.parentElement; around; around = around.parentElement) {
        const clips = getComputedStyle(around).overflowX !== "visible";
        if (clips && leaves(around.getBoundingClientRect())) flaws.push(`clipped: ${text}`);
      }
      for (const [other, its] of lines) {
        const across = Math.min(box.right, its.right) - Math.max(box.left, its.left);
        const down = Math.min(box.bottom, its.bottom) - Math.max(box.top, its.top);
        if (across > 1 && down > 3) flaws.push(`${text} covers ${other}`);
      }
      lines.push([text, box]);
    }
  }
  return flaws;
}"""


def generated_swarm(count: int, seed: int) -> tuple[RunRecording, dict[str, int]]:
    """A swarm of 30 containers, and the side of a partition that each living host is on."""
    rng, names = random.Random(f"{count} {seed}"), [f"node-{n + 1}" for n in range(count)]
    sides = {name: rng.randrange(1 + seed) for name in names}
    placed = rng.choices(names, k=30)
    recorder = NodeStateRecorder((recording := RunRecording()).journal)
    recorder.advance_time(0.0)
    for number, name in enumerate(names):
        containers = tuple(
            ContainerOverview(
                name=f"{(service := rng.choice(SERVICES))}.{n % 12 + 1}.{n:025}",
                image="nginx",
                status=rng.choice([*["running"] * 9, "exited"]),
                is_simulated=False,
                service=service,
                addresses={rng.choice([*NETWORKS]): f"10.0.1.{100 + n}"},
            )
            for n, place in enumerate(placed)
            if place == name
        )
        host = HostOverview(
            role="manager", address=f"192.168.65.{number + 2}", containers=containers, networks=NETWORKS
        )
        others = tuple(other for other in names if sides[other] != sides[name])
        faults = [Fault("cut", Partition(), Scope(peers=others), 0.0, 9.0)] if others else []
        if rng.random() < 0.4:
            faults.append(Fault(name, Loss(0.1), Scope(networks=rng.choice([(), ("back",)])), 0.0, 9.0))
        for drops in ((), (("back", "underlay_fault", len(faults)),)):
            recorder.record_polled_state(
                name, Overview(host=host, drops=drops), [ActiveFault(fault, 9.0, 0) for fault in faults]
            )
    for name in names[1:]:
        if rng.random() < 0.1:
            recorder.record_unresponsive_node(name, rng.choice(("dead", "frozen", "silent")))
            del sides[name]
    recorder.advance_time(1.0)
    return recording, sides


@pytest.mark.release
def test_up_to_twelve_hosts_can_be_read_and_the_sides_of_a_partition_stand_together(tmp_path: Path) -> None:
    result, flaws = Result(title="Generated", world="live", seed=0), {}
    with opened(report(tmp_path, RunRecording(), result)) as page:
        for panel in ("Faults, drops and events", "Connections", "Who calls whom"):
            expect(page.get_by_role("region", name=panel)).to_have_count(0)
        page.set_viewport_size({"width": 1280, "height": 720})
        for count, seed in itertools.product(range(1, 13), range(3)):
            recording, sides = generated_swarm(count, seed)
            page.goto(report(tmp_path, recording, result))
            go_to(page, 0.5)
            if found := page.evaluate(FLAWS, ".drawing"):
                flaws[count, seed] = found[:3]
            drawn = page.locator(".head b").all_inner_texts()
            assert (len(drawn), page.locator(".host li").count()) == (count, 30)
            runs = [side for side, _ in itertools.groupby(sides[name] for name in drawn if name in sides)]
            assert len(runs) == len(set(runs)), (sides, drawn)
            assert page.get_by_role("separator", name="Partition").count() >= len(runs) - 1
    assert not flaws, str(flaws)
