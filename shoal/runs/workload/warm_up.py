"""Gets the clients of a workload ready, so that their start is no part of its figures.

Otherwise each client's first operation would include its login and its search for the primary, and these few
operations would be the 99th percentile of a short run.
"""

import asyncio
import contextlib

from shoal.runs.workload.client import Client

WAIT_FOR_OTHERS_S = 0.5
"""How long a ready client waits for the others. One whose server hangs must not hold up the whole load."""


class WarmUp:
    """Connects ``client_count`` clients together, and leads those whose server refuses them to another."""

    def __init__(self, client_count: int) -> None:
        self._have_tried, self._have_moved = _Meeting(client_count), _Meeting(client_count)
        self._willing: set[str] = set()
        """The servers that have accepted a client that writes."""

    async def prepare(self, client: Client, *, may_write: bool, may_move: bool) -> None:
        """Return once this client is ready or has tried twice, and the others are as far, or are late."""
        is_ready = await client.program.connect(needs_primary=may_write)
        if is_ready and may_write:
            self._willing.add(client.target)
        await self._have_tried.arrive(is_ready=is_ready)
        others = (self._willing & client.programs.keys()) - {client.target}
        if not is_ready and may_move and others:
            while client.target not in others:
                client.fail_over()
            is_ready = await client.program.connect(needs_primary=may_write)
        await self._have_moved.arrive(is_ready=is_ready)


class _Meeting:
    """A barrier that opens for good when all have arrived, or a ready client has waited long enough."""

    def __init__(self, count: int) -> None:
        self._missing, self._is_open = count, asyncio.Event()

    async def arrive(self, *, is_ready: bool) -> None:
        self._missing -= 1
        if self._missing:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(WAIT_FOR_OTHERS_S if is_ready else None):
                    await self._is_open.wait()
        self._is_open.set()
