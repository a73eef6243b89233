"""What a node shows of itself, and what two snapshots in a row tell."""

import pytest

from shoal.engines.simulator.loop import run
from shoal.engines.simulator.world import World
from shoal.node.edge.clock import SystemClock
from shoal.node.model.metrics import LATENCY_BOUNDS_S
from shoal.node.model.status import DropCount
from shoal.node.observe.latency import LatencyRecorder
from shoal.node.observe.metrics import QUIET_LOOKS, DropCountIncreaseDetector
from tests.support.snapshots import snapshot


def dropped(count: int) -> dict[str, object]:
    return {"drops": (DropCount(name="no_route", segment="app", count=count),)}


def test_drops_are_reported_when_they_grow_again_and_not_as_long_as_they_do() -> None:
    comparison = DropCountIncreaseDetector(snapshot())
    for count in range(3, 20):  # of the first, whoever counts it tells
        assert list(comparison.detect_increases(snapshot(**dropped(count)))) == []
    for _ in range(QUIET_LOOKS):
        assert list(comparison.detect_increases(snapshot(**dropped(19)))) == []
    grows = ("drop.grows", {"drop": "no_route", "network": "app", "count": 20})
    assert list(comparison.detect_increases(snapshot(**dropped(20)))) == [grows]


def test_durations_are_counted_by_class_also_those_of_failures() -> None:
    class Clock(SystemClock):
        times = iter((0.0, 0.003, 1.0, 61.0))

        def now(self) -> float:
            return next(self.times)

    stopwatch = LatencyRecorder(Clock())
    with stopwatch.time_operation("commit"):
        pass
    with pytest.raises(OSError, match="gone"), stopwatch.time_operation("commit"):
        raise OSError("gone")
    (latency,) = stopwatch.read()
    assert (latency.operation, latency.failures, round(latency.sum_s, 3)) == ("commit", 1, 60.003)
    classes = dict(zip((*LATENCY_BOUNDS_S, None), latency.counts, strict=True))
    assert {bound: count for bound, count in classes.items() if count} == {0.005: 1, None: 1}


def test_a_node_shows_what_went_through_it_and_who_is_there() -> None:
    async def scenario() -> None:
        async with World(nodes=2) as world:
            await world.request("node-1", "POST", "/containers/create?name=web", {"Image": "nginx"})
            await world.request("node-1", "POST", "/containers/web/start")
            await world.clock.sleep(3.0)
            shown = world.running_agent("node-1").metrics.read()
            assert shown.members == ("node-1", "node-2")
            assert shown.containers == {"running": 1}
            assert shown.revision > 0
            assert shown.frames.transmitted_bytes >= 14 * shown.frames.transmitted
            assert {latency.operation for latency in shown.store} >= {"commit", "grant", "renew"}
            assert [latency.operation for latency in shown.calls][-1] == "probe"
            events = [event.event for event in world.log.events if event.node == "node-1"]
            assert events.index("container.create") < events.index("container.start")

    run(scenario())
