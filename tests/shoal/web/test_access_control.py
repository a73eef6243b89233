"""Other users of the machine, and other pages in the browser, get nothing."""

import json

import aiohttp
import pytest
from yarl import URL

pytestmark = pytest.mark.slow


@pytest.mark.long
async def test_only_the_page_with_the_token_is_answered(address: str) -> None:
    own, token = URL(address).origin(), URL(address).query
    async with aiohttp.ClientSession() as session:
        async with session.get(address) as first:
            (cookie,) = first.cookies.values()
        assert (cookie["samesite"], cookie["httponly"]) == ("Strict", True)
        good = {"Cookie": f"{cookie.key}={cookie.value}", "Origin": str(own)}
        with pytest.raises(aiohttp.WSServerHandshakeError, match="403"):  # other ports get the cookie, too
            await session.ws_connect(own / "terminal" % {"token": cookie.value}, headers=good)
        async with session.get(own, headers=good) as page:
            assert page.status == 200
            assert "unsafe" not in page.headers["Content-Security-Policy"].partition("script-src")[2]
        for url in (own, own.with_query(token="wröng")):
            async with session.get(url) as refused:
                assert refused.status == 403
        for bad in (
            {"Cookie": f"{cookie.key}=wrong"},
            {"Origin": "http://127.0.0.1:8080"},
            {"Origin": "null"},
            {"Host": "evil.example", "Origin": "http://evil.example"},
        ):
            async with session.get(own, headers=good | bad) as refused:
                assert refused.status == 403
            for path in ("journal", "terminal"):
                with pytest.raises(aiohttp.WSServerHandshakeError, match="403"):
                    await session.ws_connect(own / path % token, headers=good | bad)
        async with session.ws_connect(own / "journal" % token, headers=good) as socket:
            for command in ("down", "kill node-1", "restart --help", "restart node-1; id"):
                await socket.send_json({"command": command})
                assert "cannot run" in json.loads(await socket.receive_bytes())["reply"]
        with pytest.raises(aiohttp.ClientConnectorError):
            await session.get(own.with_host("127.0.0.2"))
