"""Metrics as Prometheus reads them: names by its conventions, figures as the node has them."""

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.parser import text_string_to_metric_families

from shoal.node.edge.telemetry.metrics import PrometheusSnapshotCollector
from shoal.node.model.metrics import LATENCY_BOUNDS_S, Latency
from shoal.node.model.status import DropCount
from tests.support.snapshots import snapshot

FULL = snapshot(
    drops=(DropCount(name="no_route", segment='odd "name"\n', count=4),),
    containers={"exited": 2},
    tasks={"web": {"running": 3}},
    revision=12,
    revisions_behind=3,
    store=(Latency(operation="commit", counts=(1, 2, *[0] * (len(LATENCY_BOUNDS_S) - 2), 1), sum_s=9.5),),
)


def read() -> dict[str, float]:
    """Every sample by its name and the values of its labels, in the order of their names."""
    registry = CollectorRegistry(auto_describe=False)
    registry.register(PrometheusSnapshotCollector(FULL))
    return {
        " ".join((sample.name, *(value for _, value in sorted(sample.labels.items())))): sample.value
        for family in text_string_to_metric_families(generate_latest(registry).decode())
        for sample in family.samples
    }


def test_figures_arrive_as_they_are() -> None:
    samples = read()
    assert samples["shoal_frames_total transmitted"] == 1
    assert samples["shoal_frame_bytes_total transmitted"] == 98
    assert samples['shoal_drops_total no_route odd "name"\n'] == 4
    assert samples["shoal_containers running"] == 0
    assert samples["shoal_containers exited"] == 2
    assert samples["shoal_tasks web running"] == 3
    assert samples["shoal_view_revisions_behind"] == 3
    name = "shoal_store_operation_duration_seconds"
    buckets = [samples[f"{name}_bucket {bound} commit"] for bound in (0.0005, 0.001, 2.5, "+Inf")]
    assert buckets == [1, 3, 3, 4]
    assert (samples[f"{name}_count commit"], samples[f"{name}_sum commit"]) == (4, 9.5)


def test_names_follow_the_conventions_of_prometheus() -> None:
    for family in PrometheusSnapshotCollector(FULL).collect():
        assert family.name.startswith("shoal_")
        assert family.documentation.endswith(".")
        assert not family.name.endswith(("_total", "_count", "_sum", "_bucket")), "the exposition adds these"
        assert not any(unit in family.name for unit in ("milli", "_ms", "kilo", "minutes")), "base units only"
        if family.type == "histogram":
            assert family.name.endswith("_seconds")
        if family.type == "counter":
            assert all(sample.name.endswith("_total") for sample in family.samples)
