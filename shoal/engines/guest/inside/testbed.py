"""The testbed for the cluster inside a guest. It follows the nodes' Docker events to avoid polling.

A request to a node costs hundreds of system calls, while the user's servers mostly sleep. So a node's state
is read only after a container or a fault has changed there, and otherwise ever more rarely.
"""

import asyncio
import math
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from shoal.docker.api import attached, system
from shoal.engines.guest.inside.ticks import ComputingTicker
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.chaos.faults import FaultInjectionRequest
from shoal.scenario.results.outcomes import CheckOutcome
from shoal.scenario.schema.model import ExpectStep, LifecycleStep, Scenario
from shoal.testbed.computing import TimeLimit

QUIET_S_MIN, QUIET_S_MAX = 2.0, 30.0
"""The time between polls of a quiet node. Its counters and its store view change without any event."""
AFTERMATH_S = 0.05
"""How long after an event its effects may show, as the state "restarting" does after "die"."""
RETRY_S = 0.5
PACKET_BATCH_S = 0.5
ACTIONS = ("create", "start", "die", "stop", "pause", "unpause", "rename", "destroy", "health_status")
_EVENTS = system.events({"type": ["container"], "event": ACTIONS})


class _NodeEventWatcher:
    """Reads one node's Docker event stream in a background task, and records the time of the last event."""

    def __init__(self, socket_path: Path) -> None:
        self._socket_path = socket_path
        self.changed_at = math.inf
        """The monotonic time of the last change; infinity while no events can arrive."""
        self._changed = asyncio.Event()
        self.task = asyncio.create_task(self._follow_events())

    def update_last_change_time(self) -> None:
        self._record_change(max(self.changed_at, time.monotonic()))

    def _record_change(self, at: float) -> None:
        self.changed_at = at
        self._changed.set()
        self._changed.clear()

    async def wait_for_change(self, polled_at: float) -> None:
        """Wait for a change after a poll, but at most four times as long as the quiet before that poll."""
        if (quiet_s := polled_at - self.changed_at) > AFTERMATH_S:
            with suppress(TimeoutError):
                async with asyncio.timeout_at(polled_at + min(max(QUIET_S_MIN, 4 * quiet_s), QUIET_S_MAX)):
                    await self._changed.wait()
                await asyncio.sleep(2 * AFTERMATH_S)  # one poll then has all its effects

    async def _follow_events(self) -> None:
        while True:
            with suppress(OSError):  # the node is down, and is polled until it is back
                await self._read_event_stream()
            await asyncio.sleep(RETRY_S)

    async def _read_event_stream(self) -> None:
        try:
            await attached.follow(self._socket_path, _EVENTS, lambda: self._record_change(time.monotonic()))
        finally:
            self._record_change(math.inf)


class GuestTestbed(LiveTestbed):
    """The testbed that drives the cluster inside a guest kernel.

    It follows each node's Docker events, so that callers can skip polling a node on which nothing happened.
    """

    has_virtual_time = avoids_polling = True
    mounts_real_files = False
    load = staticmethod(lambda: 0.0)  # runnable threads cost the guest no time

    def __init__(self, name: str, *, observes: bool, times_output: bool, follows: bool = True) -> None:
        super().__init__(name, observes=observes, follows=follows, is_new=True, times_output=times_output)
        self.ticker: ComputingTicker | None = None
        """None in a lab, whose marks must not depend on the speed of the machine."""
        self._output.open_clients = self.reachable_node_clients
        self._events = {node: _NodeEventWatcher(config.socket_path) for node, config in self.configs.items()}

    def measure_computing(self, limit_s: float) -> None:
        if self.ticker is not None:
            self.ticker.start(limit_s)

    def doubts_from_computing(self, limits: Sequence[TimeLimit]) -> Sequence[CheckOutcome]:
        if self.ticker is not None:
            self.ticker.finish(limits)
        return ()  # the host adds them

    def choose_packet_batches(self, scenario: Scenario) -> float:
        """Return how long nodes may collect packets before they report them; 0 for the usual short time.

        Prompt reports cost more than forwarding the packets. A failed expectation or invariant needs them,
        because it prints the latest packets, and a node that dies would take its batch along. A workload
        that is judged by its history needs packets only for the HTML report.
        """
        needs_prompt_packets = scenario.invariants or any(
            isinstance(step, ExpectStep) or (isinstance(step, LifecycleStep) and (step.node or step.nodes))
            for step in scenario.timeline
        )
        if needs_prompt_packets or not any(traffic.model for traffic in scenario.traffic):
            return 0.0
        self._observes = False
        return PACKET_BATCH_S

    async def wait_for_change(self, node: str, polled_ago_s: float) -> None:
        if node in dict(self.reachable_node_clients()):
            await self._events[node].wait_for_change(time.monotonic() - polled_ago_s)

    async def freeze_nodes_simultaneously(self, nodes: Sequence[str]) -> None:
        await super().freeze_nodes_simultaneously(nodes)
        for events in self._events.values():
            events.update_last_change_time()

    async def start(self, node: str) -> None:
        self._events[node].task.cancel()  # an open stream would delay the node's shutdown
        try:
            await super().start(node)
        finally:
            self._events[node] = _NodeEventWatcher(self.configs[node].socket_path)

    async def resume_node(self, node: str) -> None:
        await super().resume_node(node)
        self._events[node].update_last_change_time()

    async def inject_fault(self, node: str, injection: FaultInjectionRequest) -> str:
        warning = await super().inject_fault(node, injection)
        self._events[node].update_last_change_time()
        asyncio.get_running_loop().call_later(
            injection.duration_s, self._events[node].update_last_change_time
        )
        return warning

    async def end_faults(self, ids: tuple[str, ...] = ()) -> None:
        await super().end_faults(ids)
        for events in self._events.values():
            events.update_last_change_time()
