"""Fetches the recorded steps of all hosts of a cluster, round after round."""

import asyncio
import secrets
from contextlib import suppress
from dataclasses import dataclass, field

import msgspec

from shoal.cluster.connections import connect_node, timeout_for_many
from shoal.cluster.record import Cluster, ClusterError, NodeEntry, load
from shoal.cluster.trace_notes import PowerNote, notes_path
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model import steps
from shoal.node.model.steps import Step, StepReport
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

TIMEOUT_S = 10.0
ROUND_S = 1.0
"""How long a round waits for a host. A later answer belongs to a later round."""
PAUSE_S, PAUSE_S_PER_HOST = 0.1, 0.01
POWER_WORDS = {
    "kill": "kill the host: it renews its lease no more",
    "pause": "freeze the host: it renews its lease no more",
    "resume": "resume the host",
    "restart": "restart the host",
}
_ABSENT = {"dead": "it was not running", "paused": "it was frozen"}


@dataclass(slots=True)
class Round:
    """What the hosts have answered at about one time."""

    steps: list[Step] = field(default_factory=list)
    reports: dict[str, StepReport] = field(default_factory=dict)
    gaps: dict[str, str] = field(default_factory=dict)
    """Why steps of a host may be missing, by its name."""
    awaited: list[str] = field(default_factory=list)
    """The hosts that have answered so far, but are late now."""


class StepCollector:
    """Keeps all hosts recording, from its first round to its last. Use it with ``async with``."""

    def __init__(self, cluster: Cluster, *, session: str = "", with_heartbeats: bool = False) -> None:
        self.cluster, self.session = cluster, session or secrets.token_hex(6)
        self._with_heartbeats = with_heartbeats
        self._notes, self._notes_read = notes_path(cluster, self.session), 0
        self._clients: dict[str, NodeClient] = {}
        self._calls: dict[str, asyncio.Task[StepReport | str]] = {}
        self._answering: set[str] = set()
        self._leases: dict[str, str] = {}
        """For each host, the fact that its last known lease ends."""
        self._has_begun = False

    @property
    def pause_s(self) -> float:
        """The time between two rounds that does not burden the cluster."""
        return max(PAUSE_S, PAUSE_S_PER_HOST * len(self.cluster.nodes))

    async def __aenter__(self) -> StepCollector:
        self._notes.touch(0o600)
        return self

    async def __aexit__(self, *_: object) -> None:
        self._notes.unlink(missing_ok=True)
        for call in self._calls.values():
            call.cancel()
        entries = [entry for entry in self.cluster.nodes if entry.config.name in self._answering]
        await asyncio.gather(*(self._ask(entry, is_last=True) for entry in entries))
        await asyncio.gather(*(client.close() for client in self._clients.values()))

    async def collect(self) -> Round:
        """Ask all hosts for their new steps. The first round waits for each host to begin recording."""
        result = Round(self._read_notes())
        with suppress(ClusterError):
            self.cluster = load(self.cluster.name) or self.cluster
        for entry in self.cluster.nodes:
            name = entry.config.name
            if not entry.is_remote and (reason := _ABSENT.get(entry.current_state)):
                result.gaps[name] = reason
                self._answering.discard(name)
            elif name not in self._calls:
                self._calls[name] = asyncio.create_task(self._ask(entry))
        awaited = [call for name, call in self._calls.items() if name in self._answering]
        if not self._has_begun and self._calls:
            await asyncio.wait(self._calls.values())
        elif awaited:
            await asyncio.wait(awaited, timeout=ROUND_S * timeouts.timeout_scale_factor())
        for name, call in list(self._calls.items()):
            if call.done():
                self._add_answer(result, name, self._calls.pop(name).result())
            elif name in self._answering:
                result.awaited.append(name)
        self._has_begun = True
        result.steps.sort(key=lambda step: step.at)
        return result

    def _add_answer(self, result: Round, name: str, answer: StepReport | str) -> None:
        if isinstance(answer, str):
            result.gaps[name] = answer
            self._answering.discard(name)
            return
        self._answering.add(name)
        result.reports[name] = answer
        result.steps += answer.steps
        self._leases[name] = answer.lease or self._leases.get(name, "")
        if answer.is_first and self._has_begun:
            result.gaps[name] = "it has recorded only since it was back"

    async def _ask(self, entry: NodeEntry, *, is_last: bool = False) -> StepReport | str:
        """Return a host's report, or why there is none."""
        name = entry.config.name
        try:
            if name not in self._clients:
                timeout_s = timeout_for_many(TIMEOUT_S, len(self.cluster.nodes))
                self._clients[name] = connect_node(entry.config, timeout_s)
            return await self._clients[name].fetch_steps(
                self.session, with_heartbeats=self._with_heartbeats, is_last=is_last
            )
        except NodeUnreachable:
            return "it did not answer"
        except (NodeError, OSError) as error:
            return str(error)

    def _read_notes(self) -> list[Step]:
        try:
            lines = self._notes.read_bytes().split(b"\n")[:-1]
        except FileNotFoundError:  # the cluster was deleted
            return []
        first, self._notes_read = self._notes_read, len(lines)
        notes = [msgspec.json.decode(line, type=prepared(PowerNote)) for line in lines[first:]]
        return [self._power_step(number, note) for number, note in enumerate(notes, first)]

    def _power_step(self, number: int, note: PowerNote) -> Step:
        lease = (self._leases[note.host],) if self._leases.get(note.host) else ()
        silence, back = (steps.falls_silent(note.host), *lease), (steps.comes_back(note.host),)
        provides = {"kill": silence, "pause": silence, "resume": back, "restart": (*lease, *back)}
        return Step(
            id=f"note/{number}",
            host=note.host,
            at=note.at,
            kind="request",
            text=POWER_WORDS[note.verb],
            peer=steps.USER,
            causes=(steps.marked(note.mark),),
            provides=provides[note.verb],
            withdraws=silence if note.verb == "resume" else (),
        )
