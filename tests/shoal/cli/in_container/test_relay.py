"""The relays of deploy/whole, between real sockets."""

import asyncio
import contextlib
import socket
import ssl
import time

import pytest

from shoal.cli.in_container import certificates, relay
from shoal.cluster.record import ClusterError
from shoal.node.edge.http.access_control import tls_server_context
from tests.support.waiting import TIMEOUT_S, until

UPLOAD = bytes(range(256)) * 8192


class Upstream:
    """Answers only after the end of its input, as `docker run -i alpine tac` does."""

    def __init__(self):
        self.connections = 0
        self.answers = True
        self.ended = 0

    async def serve(self, reader, writer):
        self.connections += 1
        with contextlib.closing(writer), contextlib.suppress(ConnectionError):
            data = await reader.read()
            while not self.answers:  # until the relay closes the connection
                writer.write(b".")
                await writer.drain()
                await asyncio.sleep(0.01)
            writer.write(data[::-1])
            await writer.drain()
        self.ended += 1


@pytest.fixture
def directory(tmp_path):
    certificates.create_certificates_if_missing(tmp_path / "certificates", time.time())
    return tmp_path / "certificates"


@contextlib.asynccontextmanager
async def serving(*starts):
    """Yield the port of the last server. At the end, no connection may be left."""
    before = asyncio.all_tasks()
    async with contextlib.AsyncExitStack() as stack:
        servers = [await stack.enter_async_context(await start) for start in starts]
        yield servers[-1].sockets[0].getsockname()[1]
        await until(lambda: asyncio.all_tasks() <= before)


def engine(directory, upstream, find_socket=None):
    path = directory.parent / "s"
    context = tls_server_context(directory / "server", verifies_clients=True)
    return serving(
        asyncio.start_unix_server(upstream.serve, path),
        relay.start_engine_api_relay("127.0.0.1", 0, context, find_socket or (lambda: path)),
    )


def call(port, directory, client, data=b"", *, reads=True):
    """Send data and close_notify, as the docker command does, and return the answer."""
    context = ssl.create_default_context(cafile=directory / "client/ca.pem")
    if client is not None:
        context.load_cert_chain(client / "cert.pem", client / "key.pem")
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()  # unwrap() of a socket would discard the answer
    tls = context.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")

    def finish(step):
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                raw.sendall(outgoing.read())
                received = raw.recv(65536)
                assert received, "the connection has ended without close_notify"
                incoming.write(received)

    with socket.create_connection(("127.0.0.1", port), TIMEOUT_S) as raw:
        finish(tls.do_handshake)
        if data:
            tls.write(data)
            with contextlib.suppress(ssl.SSLWantReadError):
                tls.unwrap()
        raw.sendall(outgoing.read())
        answer = b""
        with contextlib.suppress(ssl.SSLZeroReturnError):
            while reads and (piece := finish(lambda: tls.read(65536))):
                answer += piece
        return answer


async def test_a_client_with_the_certificate_gets_its_answer_after_a_half_close(directory):
    async with engine(directory, Upstream()) as port:
        assert await asyncio.to_thread(call, port, directory, directory / "client", UPLOAD) == UPLOAD[::-1]


@pytest.mark.parametrize(
    ("has_one", "alert"), [(False, "CERTIFICATE_REQUIRED"), (True, "UNKNOWN_CA|DECRYPT")]
)
async def test_a_client_without_it_never_reaches_the_engine(directory, tmp_path, has_one, alert):
    certificates.create_certificates_if_missing(tmp_path / "other", time.time())
    upstream = Upstream()
    async with engine(directory, upstream) as port:
        with pytest.raises(ssl.SSLError, match=alert):
            await asyncio.to_thread(call, port, directory, tmp_path / "other/client" if has_one else None)
    assert upstream.connections == 0


async def test_a_client_that_is_gone_ends_the_stream_of_the_engine(directory):
    upstream = Upstream()
    upstream.answers = False
    async with engine(directory, upstream) as port:
        await asyncio.to_thread(call, port, directory, directory / "client", b"events", reads=False)
        await until(lambda: upstream.ended == 1)


async def test_a_client_is_told_why_there_is_no_engine(directory):
    def no_cluster():
        raise ClusterError("no cluster is running")

    for find, reason in (
        (no_cluster, b"no cluster"),
        (lambda: directory / "node-2/s", b"node-2 does not answer"),
    ):
        async with engine(directory, Upstream(), find) as port:
            answer = await asyncio.to_thread(call, port, directory, directory / "client", b"GET /_ping")
        assert answer.startswith(b"HTTP/1.1 503")
        assert reason in answer


async def test_silent_clients_are_limited_in_number_and_time(directory, monkeypatch):
    monkeypatch.setattr("shoal.cluster.hosts.relay.CONNECTIONS_MAX", 1)
    monkeypatch.setattr("shoal.cluster.hosts.relay.HANDSHAKE_S", 0.5)
    async with engine(directory, Upstream()) as port, asyncio.timeout(TIMEOUT_S):
        (first, first_writer), (second, second_writer) = [
            await asyncio.open_connection("127.0.0.1", port) for _ in range(2)
        ]
        with contextlib.closing(first_writer), contextlib.closing(second_writer):
            assert await second.read() == b""
            assert not first.at_eof()
            assert await first.read() == b""


async def test_a_port_leads_to_the_same_port_of_loopback_while_that_is_open():
    async def exchange(data):
        reader, writer = await asyncio.open_connection("127.0.251.1", port)
        with contextlib.closing(writer):
            writer.write(data)
            writer.write_eof()
            return await reader.read()

    upstream = await asyncio.start_server(Upstream().serve, "127.0.0.1", 0)
    async with serving(relay.start_port_relay("127.0.251.1", upstream.sockets[0].getsockname()[1])) as port:
        async with upstream:
            assert await exchange(UPLOAD) == UPLOAD[::-1]
        assert await exchange(b"") == b""


def test_certificates_are_made_once_and_nothing_can_sign_more(directory):
    before = {path: path.read_bytes() for path in directory.glob("*/*")}
    certificates.create_certificates_if_missing(directory, time.time())
    assert {path: path.read_bytes() for path in directory.glob("*/*")} == before
    assert {path.name for path in before} == {"ca.pem", "cert.pem", "key.pem"}
    assert {path.stat().st_mode & 0o777 for path in before} == {0o600}
