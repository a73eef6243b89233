"""Records a host's calls to other hosts, and its events (model/causes.py)."""

from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from dataclasses import dataclass

from ..interfaces import ControlRpcHandler, ControlRpcTransport, NodeUnreachable, Telemetry
from ..model import steps
from ..model.causes import StepRecorder, current_causes
from ..model.telemetry import truncate_text

CONTROL_EVENTS = frozenset(
    [
        "balancer",
        "config",
        "container",
        "endpoint",
        "fault",
        "image",
        "leader",
        "member",
        "network",
        "node",
        "plugin",
        "port",
        "secret",
        "service",
        "store",
        "swarm",
        "task",
        "volume",
    ]
)
"""The kinds of events that a change causes. Packets cause the others, in the context of any task."""


class RecordedTelemetry:
    """Records each event that has a cause, and passes all events on."""

    def __init__(self, inner: Telemetry, recorder: StepRecorder) -> None:
        self._inner, self._recorder = inner, recorder
        self.topic_of: Callable[[str], str | None] = lambda event: ""
        """Returns an event's MQTT topic; "" if it only goes to the log, None if it is left out there too."""

    def emit(self, event: str, **fields: object) -> None:
        if self._recorder.is_on and event.partition(".")[0] in CONTROL_EVENTS:
            self._record(event, {name: truncate_text(str(value)) for name, value in fields.items()})
        self._inner.emit(event, **fields)

    def _record(self, event: str, fields: dict[str, str]) -> None:
        if topic := self.topic_of(event):
            self._recorder.record("event", event, peer=steps.BROKER, fields={"topic": topic, **fields})
        elif topic is not None:
            self._recorder.record("event", event, fields=fields)


@dataclass(eq=False, repr=False)
class RecordedCalls:
    """Records the gRPC calls to other hosts, with their fields and answers."""

    _inner: ControlRpcTransport
    _recorder: StepRecorder
    _name_of: Callable[[str], str]
    """Returns the name of the host with a control address."""

    async def measure_round_trip(self, address: str, *, sender: str, timeout_s: float) -> float:
        call = self._inner.measure_round_trip(address, sender=sender, timeout_s=timeout_s)
        if not self._recorder.is_on:
            return await call
        return await self._record(call, address, "Probe", {"sender": sender}, lambda _: "alive")

    async def announce_revision(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        call = self._inner.announce_revision(address, sender=sender, revision=revision, timeout_s=timeout_s)
        if not self._recorder.is_on:
            return await call
        fields = {"sender": sender, "revision": str(revision)}
        return await self._record(call, address, "Announce", fields, "has revision {}".format)

    async def check_suspects(self, address: str, *, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        call = self._inner.check_suspects(address, sender=sender, suspects=suspects)
        if not self._recorder.is_on:
            return await call

        def describe(unreached: Sequence[str]) -> str:
            if unreached:
                return f"does not reach {', '.join(unreached)} either"
            return f"reaches {', '.join(suspects)}" if suspects else "alive"

        fields = {"sender": sender} | ({"suspects": ",".join(suspects)} if suspects else {})
        return await self._record(call, address, "CheckSuspects", fields, describe)

    def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes]:
        if self._recorder.is_on:
            peer = self._name_of(address) or address
            self._recorder.record("call", "gRPC ReadLog", peer=peer, fields={"sender": sender})
        return self._inner.read_log(address, sender=sender, wanted=wanted, timeout_s=timeout_s)

    def serve_control_calls(self, answers: ControlRpcHandler) -> None:
        self._inner.serve_control_calls(answers)

    async def _record[Answer](
        self,
        call: Awaitable[Answer],
        address: str,
        method: str,
        fields: dict[str, str],
        describe: Callable[[Answer], str],
    ) -> Answer:
        recorder, outcome = self._recorder, "no answer needed any more"
        causes = current_causes() or ((steps.HEARTBEAT,) if recorder.wants_heartbeats else ())
        at, peer = recorder.wall(), self._name_of(address) or address
        try:
            answer = await call
            outcome = describe(answer)
        except NodeUnreachable:
            outcome = steps.NO_ANSWER
            raise
        finally:
            fields |= {"answer": outcome}
            recorder.record("call", f"gRPC {method}", causes=causes, at=at, peer=peer, fields=fields)
        return answer
