"""Other users of the machine, and other pages in the browser, get nothing."""

from __future__ import annotations

import json

import aiohttp
import pytest
from yarl import URL

pytestmark = pytest.mark.slow


async def test_only_the_page_with_the_token_is_answered(address: str) -> None:
    own = URL(address).origin()
    async with aiohttp.ClientSession() as session:
        async with session.get(address, allow_redirects=False) as first:
            place, cookie = own.join(URL(first.headers["Location"])), first.cookies["shoal"]
        assert (cookie["samesite"], cookie["httponly"], cookie["path"]) == ("Strict", True, place.path)
        good = {"Cookie": f"shoal={cookie.value}", "Origin": str(own)}
        async with session.get(place, headers=good) as page:
            assert page.status == 200
            assert "unsafe" not in page.headers["Content-Security-Policy"].partition("script-src")[2]
        for url in (own, own.with_query(token="wröng")):
            async with session.get(url) as refused:
                assert refused.status == 403
        for bad in (
            {"Cookie": "shoal=wrong"},
            {"Origin": "http://127.0.0.1:8080"},
            {"Origin": "null"},
            {"Host": "evil.example", "Origin": "http://evil.example"},
        ):
            async with session.get(place, headers=good | bad) as refused:
                assert refused.status == 403
            for path in ("journal", "terminal"):
                with pytest.raises(aiohttp.WSServerHandshakeError, match="403"):
                    await session.ws_connect(place / path, headers=good | bad)
        async with session.ws_connect(place / "journal", headers=good) as socket:
            for command in ("down", "kill node-1", "restart --help", "restart node-1; id"):
                await socket.send_json({"command": command})
                assert "cannot run" in json.loads(await socket.receive_bytes())["said"]
        with pytest.raises(aiohttp.ClientConnectorError):
            await session.get(own.with_host("127.0.0.2"))
