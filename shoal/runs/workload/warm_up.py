"""Gets the clients of a workload with a `rate` ready, so that their start is no part of its figures.

Otherwise each client's first operation would include its login and its search for the primary, and these few
operations would be the 99th percentile of a short run.
"""

import asyncio

from shoal.runs.ready_clients.client import ReadyClient
from shoal.runs.workload.client import Client


class WarmUp:
    """Connects ``client_count`` clients together, and leads those whose server refuses them to another."""

    def __init__(self, client_count: int) -> None:
        self._all_clients = asyncio.Barrier(client_count)
        self._willing: set[str] = set()
        """The servers that have accepted a client that writes."""

    async def prepare(self, client: Client, *, may_write: bool, may_move: bool) -> None:
        """Return once all clients are ready, or have tried twice."""
        is_ready = await _connect(client, may_write=may_write)
        if is_ready and may_write:
            self._willing.add(client.target)
        await self._all_clients.wait()
        others = (self._willing & client.programs.keys()) - {client.target}
        if not is_ready and may_move and others:
            while client.target not in others:
                client.fail_over()
            await _connect(client, may_write=may_write)
        await self._all_clients.wait()


async def _connect(client: Client, *, may_write: bool) -> bool:
    program = client.program
    return await program.connect(needs_primary=may_write) if isinstance(program, ReadyClient) else True
