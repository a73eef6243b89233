"""Lets the time of a simulation pass while a real client waits for it, and at no other moment.

| the most urgent client     | for a person      | for a script                |
|----------------------------|-------------------|-----------------------------|
| waits for an answer        | as fast as can be | as fast as can be           |
| waits for a program        | as real time      | as fast as can be           |
| looks on, or can type      | as real time      | as real time, after a pause |
| has opened a stream ahead  | as real time, after a pause                     |

Time stops at the very moment at which a client has what it waits for. So commands that follow each other see
the same virtual times, however fast or busy the machine is.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any, TypeVar

from shoal.cluster.simulated.exchange import Demand, Notice, Output
from shoal.cluster.simulated.recording import Beginning, Input, Leave, Mark, Timed
from shoal.cluster.simulated.simulation import Simulation

TICK_S = 0.02
"""One step of time that passes as real time."""
STRIDE_S = 1.0
"""One step of time that passes as fast as can be. Other clients are heard between two steps."""
PAUSE_S = 5.0
"""Real seconds without an input, after which a client that might ask again is taken to wait."""
Result = TypeVar("Result")


class Driver:
    """Connects a simulation with the real event loop.

    The simulation has a thread of its own, because a thread has only one event loop. The two never run at the
    same time: so the real loop can read the world whenever it likes.
    """

    def __init__(
        self, beginning: Beginning, inputs: Iterable[Timed], record: Callable[[Timed], None], *, hurries: bool
    ) -> None:
        """``record`` gets each new input. ``hurries``: the client is a script. Raises as Simulation."""
        self._thread = ThreadPoolExecutor(1, "simulation")
        self.simulation = self._thread.submit(Simulation, beginning, inputs).result()
        self.clients: dict[int, Callable[[Output], None]] = {}
        """What takes the output for each client."""
        self.after_step: Callable[[], None] = lambda: None
        self._record = record
        self._fast, self._slow = (
            (Demand.PROGRAM, Demand.PROGRAM) if hurries else (Demand.ANSWER, Demand.WATCH)
        )
        self._wake_up = asyncio.Event()
        self._last_input_at = time.monotonic()
        for client in list(self.simulation.conversations):  # those of the earlier inputs
            self.apply(Leave(client))

    def inside(self, work: Callable[..., Result], *arguments: Any) -> Result:
        """Call a method of the simulation, and give clients their output."""
        try:
            return self._thread.submit(work, *arguments).result()
        finally:
            outputs, self.simulation.outputs = self.simulation.outputs, []
            for client, output in outputs:
                if client in self.clients:
                    self.clients[client](output)
            self.after_step()

    def apply(self, given: Input) -> Any:
        """See Simulation.apply. What is refused has changed nothing, and is not recorded."""
        at = self.simulation.now
        result = self.inside(self.simulation.apply, given)
        self._record((at, given))
        self._last_input_at = time.monotonic()
        self._wake_up.set()
        return result

    async def wait(self, seconds: float) -> None:
        """Let so many virtual seconds pass."""
        while seconds > 0:
            self.inside(self.simulation.advance, min(seconds, STRIDE_S))
            seconds -= STRIDE_S
            await asyncio.sleep(0)
        self.apply(Mark())

    async def run(self, until: float = math.inf) -> None:
        """Let time pass as clients need it, up to this virtual time."""
        while self.simulation.now < until:
            self._wake_up.clear()
            demand = self.simulation.demand
            pause_s = 0.0 if demand >= self._slow else self._last_input_at + PAUSE_S - time.monotonic()
            if demand is Demand.NONE:
                await self._wake_up.wait()
            elif demand >= self._fast:
                self._advance(STRIDE_S, demand)
                await asyncio.sleep(0)
            elif pause_s <= 0:
                self._advance(TICK_S, demand)
                await asyncio.sleep(TICK_S)
            else:
                with suppress(TimeoutError):
                    async with asyncio.timeout(pause_s):
                        await self._wake_up.wait()

    def _advance(self, seconds: float, demand: Demand) -> None:
        self.inside(self.simulation.advance, seconds, lambda: self.simulation.demand < demand)

    def hang_up(self) -> None:
        """Tell all clients that nothing more comes."""
        while self.clients:
            self.clients.popitem()[1](Notice.END)

    def close(self) -> None:
        """End the simulation."""
        self._thread.submit(self.simulation.close).result()
        self._thread.shutdown()
