"""`attach` over a websocket, as pages in browsers do it."""

from pathlib import Path

import aiohttp
import pytest
from aiohttp import WSMsgType

from tests.node.api.serving import HOSTS, docker_host
from tests.support.waiting import TIMEOUT_S


@pytest.mark.parametrize("host", HOSTS)
async def test_a_program_is_talked_to_in_messages(host: str, tmp_path: Path) -> None:
    async with (
        docker_host(host, tmp_path) as address,
        aiohttp.ClientSession(
            "http://docker", connector=aiohttp.UnixConnector(address.removeprefix("unix://"))
        ) as client,
    ):
        body = {"Image": "alpine", "Cmd": ["cat"], "OpenStdin": True}
        await client.post("/containers/create?name=ws", json=body)
        streams = "stream=1&stdin=1&stdout=1&stderr=1"
        async with client.ws_connect(f"/v1.50/containers/ws/attach/ws?{streams}") as socket:
            await client.post("/containers/ws/start")
            await socket.send_str("typed\n")
            assert await socket.receive_bytes(timeout=TIMEOUT_S) == b"typed\n"
            await client.post("/containers/ws/kill")
            ended = await socket.receive(timeout=TIMEOUT_S)
            assert (ended.type, ended.data) == (WSMsgType.CLOSE, 1000)
        plain = await client.get(f"/containers/ws/attach/ws?{streams}")
        assert (plain.status, await plain.json()) == (400, {"message": "not websocket protocol"})
        await client.delete("/containers/ws?force=1")
