"""What the client for registries and downloads sends."""

import asyncio
import socket

import pytest

from shoal.node.edge.images import web
from shoal.node.errors import Failed
from tests.node.images.making import image
from tests.node.images.registries import Asked, FaultyRegistry


def download(url: str, proxy: FaultyRegistry) -> bytes:
    async def whole() -> bytes:
        return b"".join([piece async for piece in web.download(url)])

    with proxy, pytest.MonkeyPatch.context() as patch:
        patch.setenv("HTTP_PROXY", f"http://{proxy.address}")
        patch.setenv("no_proxy", "")
        patch.setenv("NO_PROXY", "")
        return asyncio.run(whole())


def redirecting(target: str) -> FaultyRegistry:
    """Redirects /away, and answers all other requests with their URL."""

    def answer(asked: Asked) -> bool:
        return asked.answer(
            307 if asked.path.endswith("/away") else 200, asked.path.encode(), Location=target
        )

    return FaultyRegistry(image([b""]), answer)


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1", "[::1]", "169.254.7.7"])
def test_a_proxy_is_not_asked_for_the_machine(host: str) -> None:
    with pytest.raises(Failed, match="own addresses"):
        download("http://example.com/away", redirecting(f"http://{host}/"))


def test_a_signed_url_keeps_its_spelling() -> None:
    signed = "http://example.com/sha256%3Aab?c=a%2Fb&s=%7E%2B"
    for url in (signed, "http://example.com/away"):
        assert download(url, redirecting(signed)).decode() == signed
    assert download("http://example.com/ü b", redirecting("")).endswith(b"/%C3%BC%20b")


@pytest.mark.parametrize("host", ["127.0.0.1", "laptop.test"])
def test_without_a_proxy_only_a_named_url_reaches_the_machine(host: str, monkeypatch) -> None:
    look_up, requests = socket.getaddrinfo, []

    def look_up_laptop(name, port, family=0, kind=0, proto=0, flags=0):
        if name == "laptop.test" and not flags & socket.AI_NUMERICHOST:
            name = "127.0.0.1"
        return look_up(name, port, family, kind, proto, socket.AI_NUMERICHOST)

    async def get(url: str, named: list[str]) -> None:
        async with web.new_http_session(named) as session, session.get(url):
            pass

    monkeypatch.setattr(socket, "getaddrinfo", look_up_laptop)
    with FaultyRegistry(image([b""]), lambda asked: requests.append(asked.path)) as server:
        url = f"http://{host}:{server.server_port}/v2/"
        with pytest.raises(web.RequestBlocked, match="own addresses"):
            asyncio.run(get(url, ["http://registry.test"]))
        assert requests == []
        asyncio.run(get(url, [url]))
        assert requests == ["/v2/"]
