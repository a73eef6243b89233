"""Hijacked connections over the TLS port of a node: half-close, back pressure, and clients that vanish."""

import asyncio
import contextlib
import socket
import ssl
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest

from shoal.cluster.authority import create_certificate_authority, issue_certificate
from shoal.node.api.http import RawClientConnection
from shoal.node.edge.http.engine_server import HttpServer
from shoal.node.edge.tls.x509 import CertificateSubject
from tests.node.edge.http.bench import HEAD_101, UPGRADE, Bench
from tests.support.addresses import free_port
from tests.support.waiting import TIMEOUT_S, until

LOOPBACK = "127.0.0.1"
PIECES, PIECE_BYTES = 512, 65_536


class Client:
    """Blocks. It uses memory BIOs, because unwrap() of a socket would discard the answer."""

    def __init__(self, tcp: socket.socket, context: ssl.SSLContext) -> None:
        self.tcp, self._incoming, self._outgoing = tcp, ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=LOOPBACK)

    def _finish(self, step: Callable[[], Any]) -> Any:
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                if self._outgoing.pending:
                    self.tcp.sendall(self._outgoing.read())
                received = self.tcp.recv(PIECE_BYTES)
                assert received, "the connection has ended without close_notify"
                self._incoming.write(received)

    def attach(self) -> None:
        self._finish(self._tls.do_handshake)
        self._tls.write(b"POST /talk HTTP/1.1\r\nHost: d\r\n" + UPGRADE + b"\r\n")
        assert self._finish(self._tls.read) == HEAD_101

    def send_last(self, data: bytes) -> None:
        self._tls.write(data)
        with contextlib.suppress(ssl.SSLWantReadError):
            self._tls.unwrap()
        self.tcp.sendall(self._outgoing.read())

    def rest(self) -> bytes:
        answer = bytearray()
        with contextlib.suppress(ssl.SSLZeroReturnError):
            while piece := self._finish(lambda: self._tls.read(PIECE_BYTES)):
                answer += piece
        return bytes(answer)


@contextlib.asynccontextmanager
async def attached(app: Bench, directory: Path) -> AsyncIterator[Client]:
    now, port = time.time(), free_port(LOOPBACK, socket.SOCK_STREAM)
    create_certificate_authority(directory, "test", now)
    own = issue_certificate(directory, CertificateSubject("node-1", "manager", (), (LOOPBACK,)), now)
    theirs = issue_certificate(directory, CertificateSubject("bench", "client", (), (LOOPBACK,)), now)
    context = ssl.create_default_context(cafile=theirs / "ca.pem")
    context.load_cert_chain(theirs / "cert.pem", theirs / "key.pem")
    server = HttpServer(app, directory / "tls.sock", f"{LOOPBACK}:{port}", own)
    await server.start()
    try:
        with socket.create_connection((LOOPBACK, port), TIMEOUT_S) as tcp:
            client = Client(tcp, context)
            await asyncio.to_thread(client.attach)
            yield client
        await until(lambda: app.closed == ["talk"] and not server._http.connections)
    finally:
        await server.stop()
        await asyncio.sleep(0.01)  # the socket closes in a later turn of the loop


@pytest.mark.parametrize("with_fin", [False, True])
async def test_output_follows_a_half_close(tmp_path: Path, with_fin: bool) -> None:
    async def talk(connection: RawClientConnection) -> None:
        typed = b""
        while data := await connection.read():
            typed += data
        await asyncio.sleep(0.05)
        await connection.write(typed.upper())

    app = Bench()
    app.talk = talk
    async with attached(app, tmp_path) as client:
        await asyncio.to_thread(client.send_last, b"typed" * 200_000)
        if with_fin:
            client.tcp.shutdown(socket.SHUT_WR)
        assert await asyncio.to_thread(client.rest) == b"TYPED" * 200_000


async def test_a_slow_reader_makes_the_program_wait(tmp_path: Path) -> None:
    written: list[int] = []

    async def flood(connection: RawClientConnection) -> None:
        for number in range(PIECES):
            await connection.write(bytes(PIECE_BYTES))
            written.append(number)

    app = Bench()
    app.talk = flood
    async with attached(app, tmp_path) as client:
        await until(lambda: bool(written))
        await asyncio.sleep(0.1)
        assert len(written) < PIECES
        assert len(await asyncio.to_thread(client.rest)) == PIECES * PIECE_BYTES


async def test_a_client_that_vanishes_is_noticed(tmp_path: Path) -> None:
    app = Bench()
    app.talk = lambda connection: connection.wait_for_disconnect()
    async with attached(app, tmp_path):
        assert app.closed == []
