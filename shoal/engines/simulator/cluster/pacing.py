"""Advances a simulation's virtual time, but only while a real client is waiting for it.

| the most urgent client     | for a person        | for a script                |
|----------------------------|---------------------|-----------------------------|
| waits for a response       | as fast as possible | as fast as possible         |
| waits for a program's exit | in real time        | as fast as possible         |
| watches, or can type       | in real time        | in real time, after a pause |
| has opened a stream early  | in real time, after a pause                       |

Time stops at the instant a client gets what it was waiting for. So consecutive commands see the same virtual
times, however fast or busy the machine is.
"""

import asyncio
import math
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from shoal.engines.simulator.cluster.exchange import READS, Output, StreamControlSignal, TimeAdvanceUrgency
from shoal.engines.simulator.cluster.recording import (
    Ask,
    Change,
    InitialState,
    Input,
    Leave,
    Mark,
    Send,
    Timed,
)
from shoal.engines.simulator.cluster.replay import replay

TICK_S = 0.02
"""The step size while virtual time follows real time."""
STRIDE_S = 1.0
"""The step size at full speed. Other clients are served between steps."""
PAUSE_S = 5.0
"""Real seconds without input after which a client that could send another request counts as waiting."""


def _is_command(new_input: Input) -> bool:
    """Return whether an input can start a program, which must see the user's latest edits."""
    match new_input:
        case Ask(method=method):
            return method not in READS
        case Send(data=data):
            return b"\n" in data or b"\r" in data
        case _:
            return isinstance(new_input, Mark | Change)


class SimulationDriver:
    """Drives a simulation from the real event loop.

    The simulation runs in its own thread, because a thread can run only one event loop. The two loops never
    run concurrently, so the real one can read the world without locks.
    """

    def __init__(
        self,
        initial: InitialState,
        entries: Sequence[Timed],
        record: Callable[..., None],
        *,
        is_script: bool,
        directory: Path | None = None,
    ) -> None:
        """Create the simulation, and restore its state by replaying the recorded ``entries``.

        Set ``is_script`` if the client is a script rather than a person: waiting for a program to exit is
        then fast-forwarded. The callback ``record`` is called with each new batch of entries to save; its
        first call includes the replayed entries. ``directory`` keeps the versions of mounted files.

        Raises ReplayDiverged, ConfigError, ScenarioError, Failed.
        """
        self._thread = ThreadPoolExecutor(1, "simulation")
        self.simulation = self._thread.submit(replay, initial, entries, directory).result()
        self.simulation.mounts.end_replay()
        self.clients: dict[int, Callable[[Output], None]] = {}
        """The output callback of each client."""
        self.after_step: Callable[[], None] = lambda: None
        self._record = record
        self._fast, self._slow = (
            (TimeAdvanceUrgency.PROGRAM, TimeAdvanceUrgency.PROGRAM)
            if is_script
            else (TimeAdvanceUrgency.ANSWER, TimeAdvanceUrgency.WATCH)
        )
        self._wake_up = asyncio.Event()
        self._last_input_at = time.monotonic()
        for client in list(self.simulation.exchanges):  # clients left over from the replay
            self.call_in_simulation(self.simulation.apply_input, Leave(client))

    def call_in_simulation[Result](
        self, work: Callable[..., Result], *arguments: Any, is_command: bool = False
    ) -> Result:
        """Call ``work`` in the simulation's thread, and return its result.

        Any responses that the simulation has produced meanwhile are delivered to the connected clients.
        """
        self.simulation.mounts.before_step(is_command=is_command)
        try:
            return self._thread.submit(work, *arguments).result()
        finally:
            self.simulation.mounts.after_step()
            outputs, self.simulation.outputs = self.simulation.outputs, []
            for client, output in outputs:
                if client in self.clients:
                    self.clients[client](output)
            self.after_step()

    def apply_and_record_input(self, new_input: Input) -> Any:
        """Apply an input, such as an API request, to the simulation, and record it for later replay.

        An input that raises an exception is not recorded.
        """
        is_command = _is_command(new_input)
        result = self.call_in_simulation(self.simulation.apply_input, new_input, is_command=is_command)
        self._record_new_entries()
        self._last_input_at = time.monotonic()
        self._wake_up.set()
        return result

    def _record_new_entries(self) -> None:
        if self.simulation.entries:
            self._record(*self.simulation.entries)
            self.simulation.entries.clear()

    async def advance_virtual_time(self, seconds: float) -> None:
        """Advance virtual time by ``seconds``."""
        while seconds > 0:
            self.call_in_simulation(self.simulation.advance_time, min(seconds, STRIDE_S))
            seconds -= STRIDE_S
            await asyncio.sleep(0)
        self.apply_and_record_input(Mark())

    async def advance_while_clients_wait(self, until: float = math.inf) -> None:
        """Run the simulation whenever a client is waiting on it, up to the virtual time ``until``."""
        while self.simulation.elapsed_virtual_seconds < until:
            self._wake_up.clear()
            demand = self.simulation.time_advance_urgency
            pause_s = 0.0 if demand >= self._slow else self._last_input_at + PAUSE_S - time.monotonic()
            if demand is TimeAdvanceUrgency.NONE:
                await self._wake_up.wait()
            elif demand >= self._fast:
                self._advance_virtual_time(STRIDE_S, demand)
                await asyncio.sleep(0)
            elif pause_s <= 0:
                self._advance_virtual_time(TICK_S, demand)
                await asyncio.sleep(TICK_S)
            else:
                with suppress(TimeoutError):
                    async with asyncio.timeout(pause_s):
                        await self._wake_up.wait()

    def _advance_virtual_time(self, seconds: float, demand: TimeAdvanceUrgency) -> None:
        self.call_in_simulation(
            self.simulation.advance_time, seconds, lambda: self.simulation.time_advance_urgency < demand
        )
        self._record_new_entries()  # before a client gets its answer, so that a replay reaches that answer

    def hang_up(self) -> None:
        """Disconnect all clients of the simulation, by signalling the end of their output."""
        while self.clients:
            self.clients.popitem()[1](StreamControlSignal.END)

    def close(self) -> None:
        """End the simulation."""
        self._thread.submit(self.simulation.close).result()
        self._thread.shutdown()
