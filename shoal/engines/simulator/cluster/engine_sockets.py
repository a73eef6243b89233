"""Proxies the requests of real clients to the Engine API of a simulated node."""

import asyncio
from collections.abc import AsyncGenerator
from dataclasses import replace
from pathlib import Path

from shoal.engines.simulator.cluster.exchange import (
    POLL_S,
    Output,
    StreamControlSignal,
    response_shows_converging_service,
)
from shoal.engines.simulator.cluster.pacing import SimulationDriver
from shoal.engines.simulator.cluster.recording import (
    RECORDING_BYTES_MAX,
    Ask,
    Leave,
    Read,
    Send,
    has_room_for,
)
from shoal.node.api.http import (
    Answer,
    HijackResponse,
    RawClientConnection,
    Request,
    Response,
    StreamingResponse,
    json_response,
)

FULL = (
    f"a simulated cluster takes at most {RECORDING_BYTES_MAX >> 20} MiB of requests, so nothing was changed: "
    "rewind it, or start a new one"
)
SECRET_HEADERS = ("x-registry-auth", "x-registry-config")
"""Headers with `docker login` credentials. Simulated nodes need none, and they must not be recorded."""


class SimulatedEngineApiProxy:
    """An Application (node/edge/http/engine_server.py) that forwards requests to a simulated node."""

    def __init__(self, driver: SimulationDriver, node: str, recording: Path | None = None) -> None:
        self._driver = driver
        self._node = node
        self._recording = recording

    def streams_request_body(self, request: Request) -> bool:
        """Always return False, because each request body must be read in full to be saved for replay."""
        return False

    async def handle_request(self, request: Request) -> Answer:
        number = self._driver.simulation.last_client + 1
        headers = {name: value for name, value in request.headers.items() if name not in SECRET_HEADERS}
        method, path, query, body = request.method, request.path, request.query, request.body
        ask = Ask(number, self._node, method, path, query, headers, body, waits_for_store=True)
        if self._recording and not has_room_for(self._recording, ask):  # the cluster could not resume
            return json_response({"message": FULL}, 503)
        client = _DockerClientRelay(self._driver, number)
        self._driver.apply_and_record_input(ask)
        head = await client.outputs.get()
        if isinstance(head, StreamingResponse):
            return StreamingResponse(client.response_chunks(), head.headers, client.close)
        if isinstance(head, HijackResponse):
            return replace(head, talk=client.relay_hijacked_connection, close=client.close)
        client.close()
        if isinstance(head, Response) and response_shows_converging_service(request, head):
            await self._driver.advance_virtual_time(POLL_S)
        return head if isinstance(head, Response) else json_response({"message": "the host stops"}, 503)


class _DockerClientRelay:
    """Relays the input and output of one real Docker client's request to and from the simulation."""

    def __init__(self, driver: SimulationDriver, number: int) -> None:
        self._driver = driver
        self._taken = asyncio.Event()
        self.number = number
        self.outputs: asyncio.Queue[Output] = asyncio.Queue()
        driver.clients[self.number] = self._on_output

    def _on_output(self, output: Output) -> None:
        if output is StreamControlSignal.TAKEN:
            self._taken.set()
        else:
            self.outputs.put_nowait(output)

    def _send_to_simulation(self, client_input: Send | Read | Leave) -> None:
        if self.number in self._driver.clients and self.number in self._driver.simulation.exchanges:
            self._driver.apply_and_record_input(client_input)

    async def response_chunks(self) -> AsyncGenerator[bytes]:
        """Yield the chunks of the response body, and let the simulation send more once they are consumed."""
        while (output := await self.outputs.get()) is not StreamControlSignal.END:
            if isinstance(output, bytes):
                yield output
            elif output is StreamControlSignal.FULL:
                self._send_to_simulation(Read(self.number))

    async def relay_hijacked_connection(self, connection: RawClientConnection) -> None:
        """Relay a hijacked connection in both directions, until the output ends or the client leaves."""
        work = (
            self._relay_input(connection),
            self._relay_output(connection),
            connection.wait_for_disconnect(),
        )
        tasks = [asyncio.create_task(coroutine) for coroutine in work]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
        await asyncio.gather(*done)

    async def _relay_input(self, connection: RawClientConnection) -> None:
        while data := await connection.read():
            self._taken.clear()
            self._send_to_simulation(Send(self.number, data))
            await self._taken.wait()
        self._send_to_simulation(Send(self.number, b""))
        await connection.wait_for_disconnect()

    async def _relay_output(self, connection: RawClientConnection) -> None:
        async for piece in self.response_chunks():
            await connection.write(piece)

    def close(self) -> None:
        """Notify the simulation that the client has disconnected."""
        self._send_to_simulation(Leave(self.number))
        self._driver.clients.pop(self.number, None)
