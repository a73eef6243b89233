"""Serves a node's metrics to Prometheus at http://UNDERLAY_ADDRESS:9323/metrics.

Names follow prometheus.io/docs/practices/naming: base units, and _total after counters.
"""

import asyncio
import hmac
from collections.abc import Callable, Iterator, Sequence
from itertools import accumulate
from pathlib import Path

from aiohttp import BasicAuth, web
from prometheus_client import CollectorRegistry
from prometheus_client.exposition import choose_encoder
from prometheus_client.metrics_core import (
    CounterMetricFamily,
    GaugeMetricFamily,
    HistogramMetricFamily,
    Metric,
    SummaryMetricFamily,
)

from ...errors import Forbidden, Unavailable
from ...model.delays import DelayTotals, LinkTraffic
from ...model.metrics import LATENCY_BOUNDS_S, Latency, NodeMetrics
from ...text import TextDecodeError, decode_text
from ..http import access_control

Take = Callable[[], NodeMetrics | None]


def to_prometheus_metrics(snapshot: NodeMetrics) -> Iterator[Metric]:
    """Convert a node's snapshot to the Prometheus metrics that docs/reference/cluster/observing.md lists."""
    frames = snapshot.frames
    moved = {
        "transmitted": frames.transmitted,
        "received": frames.received,
        "copied": frames.copies,
        "delivered": frames.delivered,
        "encapsulated": frames.encapsulated,
        "answered": frames.answered,
        "direct": frames.direct,
    }
    yield _labelled_counter("shoal_frames", "Frames, by what became of them.", "stage", moved)
    sizes = {"transmitted": frames.transmitted_bytes, "received": frames.received_bytes}
    yield _labelled_counter("shoal_frame_bytes", "Bytes of frames, by what became of them.", "stage", sizes)
    drops = CounterMetricFamily("shoal_drops", "What was not delivered, by name.", labels=("drop", "segment"))
    for drop in snapshot.drops:
        drops.add_metric((drop.name, drop.segment), drop.count)
    yield drops
    containers = GaugeMetricFamily("shoal_containers", "Containers, by state.", labels=("state",))
    for state, count in {"running": 0, **snapshot.containers}.items():
        containers.add_metric((state,), count)
    yield containers
    words = "Tasks of services on this host, by service and state."
    tasks = GaugeMetricFamily("shoal_tasks", words, labels=("service", "state"))
    for service, states in snapshot.tasks.items():
        for state, count in states.items():
            tasks.add_metric((service, state), count)
    yield tasks
    yield from _swarm_metrics(snapshot)
    yield GaugeMetricFamily("shoal_faults", "Injected faults that are in force.", snapshot.faults)
    overruns = "Datagrams that the kernel dropped because they were not fetched in time."
    yield CounterMetricFamily("shoal_underlay_overruns", overruns, snapshot.underlay_overruns)
    lost = "Events that could not be logged or published."
    yield CounterMetricFamily("shoal_telemetry_lost", lost, snapshot.telemetry_lost)
    yield from _link_metrics(snapshot.links)
    yield from _delay_metrics(snapshot.delays)


def _link_metrics(links: Sequence[LinkTraffic]) -> Iterator[Metric]:
    sites = "source", "destination"
    packets = CounterMetricFamily("shoal_link_packets", "Packets that arrived over a link.", labels=sites)
    sizes = CounterMetricFamily("shoal_link_bytes", "Bytes that arrived over a link.", labels=sites)
    drops = CounterMetricFamily(
        "shoal_link_drops", "Packets that a link between sites dropped.", labels=sites
    )
    for link in links:
        packets.add_metric((link.source, link.destination), link.packets)
        sizes.add_metric((link.source, link.destination), link.bytes)
        drops.add_metric((link.source, link.destination), link.drops)
    yield from (packets, sizes, drops)


def _delay_metrics(delays: DelayTotals) -> Iterator[Metric]:
    asked = "The sum of the delays that faults and links have imposed on packets."
    yield CounterMetricFamily("shoal_delay_seconds", asked, delays.delay_s)
    late = "How long after the end of their delays packets were delivered."
    yield SummaryMetricFamily("shoal_lateness_seconds", late, delays.delivered, delays.late_s)


def _swarm_metrics(snapshot: NodeMetrics) -> Iterator[Metric]:
    revision = "Revision of the host's view of the swarm's store."
    yield GaugeMetricFamily("shoal_view_revision", revision, snapshot.revision)
    behind = "Revisions between the host's view and the newest that any member has announced."
    yield GaugeMetricFamily("shoal_view_revisions_behind", behind, snapshot.revisions_behind)
    connected = "Whether the host is connected to the swarm's store."
    yield GaugeMetricFamily("shoal_store_connected", connected, int(snapshot.store_connected))
    yield GaugeMetricFamily("shoal_members", "Hosts that this one counts as alive.", len(snapshot.members))
    yield from _latency_metrics("shoal_store_operation", "operations on the swarm's store", snapshot.store)
    yield from _latency_metrics("shoal_call", "gRPC calls to other hosts", snapshot.calls)


def _labelled_counter(name: str, words: str, label: str, values: dict[str, int]) -> Metric:
    family = CounterMetricFamily(name, words, labels=(label,))
    for value, count in values.items():
        family.add_metric((value,), count)
    return family


def _latency_metrics(name: str, what: str, latencies: Sequence[Latency]) -> Iterator[Metric]:
    times = HistogramMetricFamily(f"{name}_duration_seconds", f"Duration of {what}.", labels=("operation",))
    failures = CounterMetricFamily(f"{name}_failures", f"Failed {what}.", labels=("operation",))
    bounds = [*(str(bound) for bound in LATENCY_BOUNDS_S), "+Inf"]
    for latency in latencies:
        buckets = list(zip(bounds, accumulate(latency.counts), strict=True))
        times.add_metric((latency.operation,), buckets, latency.sum_s)
        failures.add_metric((latency.operation,), latency.failures)
    yield times
    yield failures


class PrometheusSnapshotCollector:
    """A prometheus_client collector that reports a fixed snapshot of a node's metrics."""

    def __init__(self, snapshot: NodeMetrics) -> None:
        self._snapshot = snapshot

    def collect(self) -> Iterator[Metric]:
        return to_prometheus_metrics(self._snapshot)


class MetricsServer:
    """Serves the metrics over HTTP for Prometheus."""

    def __init__(self, address: str, port: int, take: Take, password: str = "") -> None:
        """Prepare to serve the metrics that the callback ``take`` returns, at ``address`` and ``port``.

        A ``password`` turns on HTTP basic authentication. Without it, only cross-origin browser requests are
        refused.
        """
        self._address = address
        self._port = port
        self._take = take
        self._password = password
        self._listening: asyncio.Server | None = None
        self._http = web.Server(self._handle_request, access_log=None, logger=access_control.SILENT)

    async def start(self) -> None:
        """Start to listen. Raises Unavailable, with advice, if the port cannot be opened."""
        try:
            self._listening = await asyncio.get_running_loop().create_server(
                lambda: access_control.accept_connection(self._http), self._address, self._port
            )
        except OSError as error:
            raise Unavailable(
                f"cannot open TCP port {self._port} of {self._address} for metrics: {error.strerror}; "
                "end what uses it, or choose another metrics_port (0: none)"
            ) from error

    async def stop(self) -> None:
        """Stop the HTTP server for metrics, and close its connections."""
        if self._listening is not None:
            self._listening.close()
        await self._http.shutdown(0)

    async def _handle_request(self, request: web.BaseRequest) -> web.Response:
        if self._password:
            if not _has_password(request.headers.get("Authorization", ""), self._password):
                asked = {"WWW-Authenticate": 'Basic realm="shoal"'}
                return web.Response(status=401, headers=asked, text="the password is missing, or wrong\n")
        else:
            try:
                access_control.check_origin(request.headers)
            except Forbidden as error:
                return web.Response(status=403, text=f"{error}\n")
        if (request.method, request.path) != ("GET", "/metrics"):
            return web.Response(status=404, text="try GET /metrics\n")
        snapshot = self._take()
        if snapshot is None:
            return web.Response(status=503, text="a fault keeps this host's telemetry from getting out\n")
        registry = CollectorRegistry(auto_describe=False)
        registry.register(PrometheusSnapshotCollector(snapshot))
        encode, content_type = choose_encoder(request.headers.get("Accept", ""))
        return web.Response(body=encode(registry), headers={"Content-Type": content_type})


def read_password(file: Path | None) -> str:
    """Return the password in a file's first line; "" if ``file`` is None.

    Raises Unavailable if the file cannot be read or the line is empty.
    """
    if file is None:
        return ""
    try:
        password = decode_text(file.read_bytes()).partition("\n")[0]
    except (OSError, TextDecodeError) as error:
        raise Unavailable(f"the setting metrics_password_file is wrong: {error}") from None
    if not password:
        raise Unavailable(f"the setting metrics_password_file is wrong: the first line of {file} is empty")
    return password


def _has_password(authorization: str, password: str) -> bool:
    """Return whether an HTTP Basic Authorization header (RFC 7617) contains the expected password.

    The user name is ignored.
    """
    try:
        given = BasicAuth.decode(authorization, "utf-8").password
    except ValueError:
        return False
    return hmac.compare_digest(given.encode(), password.encode())
