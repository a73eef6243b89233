"""Sends the telemetry of a node to its log, an MQTT broker and Prometheus.

Events go to the log and to the broker. Metrics are read when the broker is due to get them, and whenever
Prometheus asks.
"""

import asyncio
from functools import partial

import msgspec

from ...agent import Agent
from ...config import NodeConfig
from ...interfaces import Clock
from ...model.metrics import NodeMetrics
from ...model.telemetry import topic
from ...observe import metrics
from ...tasks import TaskScope
from ..sockets.underlay import UdpUnderlay
from .event_log import TelemetryEventLogger
from .log_output import LogLineWriter
from .metrics import MetricsServer, read_password
from .mqtt import MqttTelemetryPublisher


class TelemetryExporter:
    """Sends events to the log and the broker, and metrics to the broker and Prometheus."""

    def __init__(
        self, config: NodeConfig, clock: Clock, log: TelemetryEventLogger, output: LogLineWriter
    ) -> None:
        self.log = log
        self._output = output
        self._mqtt = MqttTelemetryPublisher(config, clock, log) if config.broker else None
        self._publishing: asyncio.Task[None] | None = None
        self._metrics: MetricsServer | None = None

    def emit(self, event: str, **fields: object) -> None:
        self.log.emit(event, **fields)
        if self._mqtt is not None and not self.log.is_suppressed(event):
            self._mqtt.emit(event, **fields)

    def _topic_of(self, config: NodeConfig, event: str) -> str | None:
        if self.log.is_suppressed(event):
            return None
        return topic(config.cluster, config.name, f"events/{event.partition('.')[0]}") if self._mqtt else ""

    async def start(self, agent: Agent, underlay: UdpUnderlay, *, is_broker_pending: bool = False) -> None:
        """Start the MQTT publisher and the Prometheus endpoint, if configured. Raises Unavailable.

        With ``is_broker_pending``, the broker is not missed before ``on_cluster_started``.
        """

        def take_snapshot() -> NodeMetrics | None:
            if not agent.telemetry.can_send_events():
                return None
            lost = self._output.lost + (self._mqtt.lost if self._mqtt is not None else 0)
            return msgspec.structs.replace(
                agent.metrics.read(), underlay_overruns=underlay.kernel_drop_count, telemetry_lost=lost
            )

        def scrape() -> NodeMetrics | None:
            agent.membership.probes.note_look()  # for the times of calls
            return take_snapshot()

        agent.tasks.start(metrics.report_growing_drop_counters(agent.metrics, agent.telemetry), "watch")
        config = agent.config
        agent.recorded_events.topic_of = partial(self._topic_of, config)
        if self._mqtt is not None:
            self._mqtt.reporter.set_node_identity(config)
            if is_broker_pending:
                self._mqtt.on_cluster_starting()
            for cache in agent.caches.values():
                cache.listeners.append(self._mqtt.on_records_changed)
            self._publishing = TaskScope(agent.tasks.report_failure).start(
                self._mqtt.publish_until_stopped(take_snapshot), "mqtt"
            )
        if config.metrics_port:
            password = read_password(config.metrics_password_file)
            self._metrics = MetricsServer(config.listens_at, config.metrics_port, scrape, password)
            await self._metrics.start()

    def on_cluster_started(self) -> None:
        """Note that all nodes are ready, so that a pending broker starts now."""
        if self._mqtt is not None:
            self._mqtt.on_cluster_started()

    def describe_broker_problem(self) -> str:
        """Say why telemetry does not reach the broker; "" if it does, or if there is no broker."""
        return self._mqtt.describe_problem() if self._mqtt is not None else ""

    async def close(self) -> None:
        """Stop the metrics server, and send the last events to the broker."""
        if self._metrics is not None:
            await self._metrics.stop()
        if self._mqtt is not None and self._publishing is not None:
            await self._mqtt.flush_and_stop(self._publishing)
