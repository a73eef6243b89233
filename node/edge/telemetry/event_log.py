"""Writes the events of a node to its log, with structlog.

Each event has a level, and is skipped if that is below the log's level. Otherwise it is written as a line of
text or JSON, with a timestamp and the node's name.
"""

import logging
import sys
from datetime import UTC, datetime
from typing import Any

from ...errors import InvalidParameter
from ...interfaces import Clock
from ...model import gaps
from ...settings import LOG_LEVELS
from .log_lines import format_json_log_line, format_text_log_line
from .log_output import LogLineWriter

# structlog imports rich, if present, for coloured tracebacks: 40 ms at each start, and none is shown here.
_RICH = sys.modules.setdefault("rich", None)  # type: ignore[arg-type] # None makes the import fail
import structlog  # noqa: E402

if _RICH is None:
    del sys.modules["rich"]

LEVEL_OF = {
    "node.bug": "error",
    "node.failed_to_start": "error",
    "node.stopped_late": "warning",
    "node.timed_out": "warning",
    gaps.EVENT: "warning",
    "image.replaced": "warning",
    "host.change_ineffective": "warning",
    "container.hit_limitation": "warning",
    "node.moved": "warning",
    "keeper.crashed": "warning",
    "fabric.away": "warning",
    "swarm.away": "warning",
    "swarm.setting_ignored": "warning",
    "swarm.keys_not_turned": "warning",
    "store.away": "warning",
    "broker.away": "warning",
    "broker.refused": "warning",
    "record.unreadable": "warning",
    "member.lapsed": "warning",
    "member.unreachable": "warning",
    "member.removed": "warning",
    "member.store_away": "warning",
    "member.gone": "warning",
    "fault.injected": "warning",
    "network.not_allocated": "warning",
    "port.not_open": "warning",
    "call.refused": "warning",
    "join.refused": "warning",
    "plugin.not_found": "warning",
    "plugin.not_told": "warning",
    "plugin.not_replayed": "warning",
    "plugin.refused": "warning",
    "balancer.not_connected": "warning",
    "service.port_not_open": "warning",
    "endpoint.not_released": "warning",
    "swarm.endpoint_made": "debug",
    "swarm.endpoint_removed": "debug",
}
"""Levels of events; all others have the level "info"."""
READ_BY_VERDICTS = frozenset(
    {
        gaps.EVENT,
        "node.timed_out",
        "image.replaced",
        "host.change_ineffective",
        "container.hit_limitation",
        "keeper.crashed",
    }
)
"""The warnings that are written at every log level, because a run could wrongly pass without them."""
RENDERERS = {"text": format_text_log_line, "json": format_json_log_line}


class TelemetryEventLogger:
    """Writes each event as one line of the log, with the name of the node."""

    def __init__(
        self, node: str, output: LogLineWriter, clock: Clock, level: str = "info", log_format: str = "text"
    ) -> None:
        self._node = node
        self._output = output
        self._clock = clock
        self._render = RENDERERS[log_format]
        self._lost_reported = 0
        self._configure_logger(level)

    def _configure_logger(self, level: str) -> None:
        self.level = level
        self._log = self._new_logger(level)
        self._unfiltered_log = self._new_logger("debug")

    def _new_logger(self, level: str) -> Any:
        return structlog.wrap_logger(
            self._output,
            processors=[structlog.processors.add_log_level, self._format_line],
            wrapper_class=structlog.make_filtering_bound_logger(
                logging.getLevelNamesMapping()[level.upper()]
            ),
        ).bind(node=self._node)

    def _format_line(self, _output: object, _method: str, record: Any) -> str:
        """Render an event as a timestamped log line. This is the final processor in the structlog chain."""
        return self._render({"timestamp": self._iso_timestamp(), **record})

    def _iso_timestamp(self, ago_s: float = 0.0) -> str:
        moment = datetime.fromtimestamp(self._clock.wall() - ago_s, UTC)
        return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")

    def set_level(self, level: str) -> str:
        """Set the log level, and return the previous level. Raises InvalidParameter for an unknown level."""
        if level not in LOG_LEVELS:
            raise InvalidParameter(f'there is no level "{level}": choose from {", ".join(LOG_LEVELS)}')
        before = self.level
        self._configure_logger(level)
        return before

    def is_suppressed(self, event: str) -> bool:
        """Return whether an event is left out of the log because it is a debug event and debugging is off."""
        return LEVEL_OF.get(event) == "debug" and self.level != "debug"

    def emit(self, event: str, **fields: object) -> None:
        log = self._unfiltered_log if event in READ_BY_VERDICTS else self._log
        is_written = getattr(log, LEVEL_OF.get(event, "info"))(event, **fields)
        if is_written and (lost := self._output.lost) > self._lost_reported:
            self._log.error("log.lost", lines=lost - self._lost_reported)
            self._lost_reported = lost

    def emit_backdated_event(self, ago_s: float, event: str, fields: dict[str, object]) -> None:
        """Log an event that happened ``ago_s`` seconds ago."""
        self.emit(event, **{**fields, "timestamp": self._iso_timestamp(ago_s)})

    def close(self) -> None:
        """Close the output."""
        self._output.close()
