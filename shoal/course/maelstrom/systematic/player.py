"""Plays the script of a search: sends its requests, restarts crashed nodes, and ends all faults."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from shoal.course.maelstrom import steps
from shoal.course.maelstrom.clients import ClientPool, NodeClientAssignment
from shoal.course.maelstrom.schedules.schedule import FaultKind
from shoal.course.maelstrom.script_player import MaelstromStepExecutor
from shoal.course.maelstrom.systematic.injector import ScheduleInjector
from shoal.course.maelstrom.workloads.workload import Workload
from shoal.node.interfaces import Clock

RESTART_LATENCIES = 1.5
"""How long a "crash" lasts. The node misses what is in flight, but gets the answers to its last messages."""


@dataclass(eq=False, repr=False)
class SearchScriptPlayer:
    """Plays a script with the steps `search` and `send`. ``_start`` starts a task of the run."""

    _injector: ScheduleInjector
    _executor: MaelstromStepExecutor
    _clients: ClientPool
    _workload: Workload
    _clock: Clock
    _start: Callable[[Awaitable[None]], asyncio.Task[None]]

    def __post_init__(self) -> None:
        self._is_over = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []
        self._seats: dict[tuple[str, str], tuple[NodeClientAssignment, asyncio.Lock]] = {}
        """The named clients, by name and node. The lock lets each have one open request."""

    async def play_script(self, script: Sequence[steps.AnyStep]) -> None:
        """Play the script, heal all faults, and wait for open requests. Raises as the executor does."""
        self._executor.execute_search_step = self._execute_step
        await self._executor.play_script(script)
        self._injector.end()
        self._is_over.set()
        await self._executor.execute_step(0, steps.Heal())
        await asyncio.gather(*self._tasks)

    async def _execute_step(self, step: steps.Search | steps.Send, nodes: Sequence[str]) -> None:
        if isinstance(step, steps.Search):
            self._injector.begin(lambda node, kind: self._tasks.append(self._start(self._crash(node, kind))))
            return
        sent = [self._start(self._send(step, node)) for node in nodes]
        self._tasks += sent
        if sent and step.within:
            await asyncio.wait(sent, timeout=step.within)

    async def _send(self, step: steps.Send, node: str) -> None:
        if not step.client or (step.client, node) not in self._seats:
            seat = NodeClientAssignment(node, self._clients.new_client())
            self._seats[step.client, node] = seat, asyncio.Lock()
        seat, turn = self._seats[step.client, node]
        async with turn:
            await self._clients.send_and_record_request(seat, self._workload.request_for(step.body))

    async def _crash(self, node: str, kind: FaultKind) -> None:
        await self._executor.execute_step(0, steps.Kill(nodes=(node,)))
        if kind == "outage":
            await self._is_over.wait()
        else:
            await self._clock.sleep(RESTART_LATENCIES * self._workload.options.latency_s)
        await self._executor.execute_step(0, steps.Start(nodes=(node,)))
        self._injector.down.remove(node)
