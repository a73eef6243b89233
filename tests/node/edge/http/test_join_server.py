"""The door for new nodes under wrong secrets, strangers and junk."""

import asyncio
import random
import socket
import ssl
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
import pytest

from shoal.cluster.authority import create_certificate_authority, issue_certificate
from shoal.kvstore.store import KeyChangeEvent, KeyValue, Put, Transaction, WatchEventBatch
from shoal.node.config import NodeConfig
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.http.join_client import ensure_joined
from shoal.node.edge.http.join_server import REFUSALS_MAX, JoinServer
from shoal.node.edge.tls import x509
from shoal.node.errors import Unavailable
from shoal.node.model.join_token import ca_certificate_fingerprint
from shoal.node.model.member import Role
from shoal.node.state.view import View
from shoal.node.swarm import joining
from shoal.node.swarm.joining import JoinRequest
from tests.support.addresses import free_port, some_address
from tests.support.rpc_nodes import Told


@dataclass
class Doorkeeper:
    """The swarm's own decision, over a view that nobody else changes."""

    view: View = field(default_factory=View)

    async def ensure_join_tokens(self, authority: str) -> None:
        self.take(joining.ensure_join_tokens(self.view, authority, random.Random(1)))

    def validate_join_request(self, request: JoinRequest) -> Role:
        return joining.check_join_request(self.view, request)

    async def reserve_node_name(self, request: JoinRequest) -> None:
        self.take(joining.reserve_joining_node_name(self.view, request, 1))

    def take(self, transaction: Transaction) -> None:
        for put in transaction.operations:
            assert isinstance(put, Put)
            self.view.apply_update(
                WatchEventBatch(1, (KeyChangeEvent(put.key, KeyValue(put.key, put.value, 1, 1)),))
            )


@dataclass
class Door:
    """A manager's, and how one knocks."""

    url: str
    authority: bytes
    keeper: Doorkeeper
    told: Told

    async def post(self, body: bytes | AsyncIterator[bytes]) -> tuple[int, Any]:
        context = ssl.create_default_context(cadata=self.authority.decode())
        async with (
            aiohttp.ClientSession() as session,
            session.post(f"{self.url}/certificate", data=body, ssl=context) as answer,
        ):
            return answer.status, await answer.json()

    async def authority_shown(self) -> bytes:
        context = ssl.create_default_context(cadata=self.authority.decode())
        async with (
            aiohttp.ClientSession() as session,
            session.get(f"{self.url}/authority", ssl=context) as answer,
        ):
            return await answer.read()

    def request(self, name: str = "new", **changes: str) -> bytes:
        tokens = self.keeper.view.join_tokens
        assert tokens is not None
        signing_request = x509.new_certificate_signing_request(x509.new_private_key(), name).decode()
        request = JoinRequest(tokens.worker, name, "10.0.0.9", signing_request)
        return msgspec.json.encode(msgspec.structs.replace(request, **changes))


@pytest.fixture
async def door(tmp_path: Path) -> AsyncIterator[Door]:
    host, now = some_address(), time.time()
    port = free_port(host, socket.SOCK_STREAM)
    authority = create_certificate_authority(tmp_path, "classroom", now)
    config = NodeConfig(
        name="node-1",
        directory=tmp_path,
        underlay_address=host,
        join_port=port,
        store=("10.0.0.1:2379",),
        certificates=issue_certificate(
            tmp_path, x509.CertificateSubject("node-1", "manager", (), (host,)), now
        ),
        authority=authority,
    )
    keeper, told = Doorkeeper(), Told()
    server = JoinServer(config, keeper, SystemClock(), told)
    await keeper.ensure_join_tokens(ca_certificate_fingerprint((authority / "ca.pem").read_bytes()))
    await server.start()
    yield Door(f"https://{host}:{port}", (authority / "ca.pem").read_bytes(), keeper, told)
    await server.stop()


async def test_a_secret_is_worth_a_certificate(door: Door) -> None:
    status, welcome = await door.post(door.request())
    assert (status, welcome["role"], welcome["store"]) == (200, "worker", ["10.0.0.1:2379"])
    shown = x509.certificate_info(welcome["certificate"].encode())
    assert shown.subject == x509.CertificateSubject("new", "worker", (), ("10.0.0.9",))
    status, said = await door.post(door.request())
    assert (status, "is joining at this moment" in said["message"]) == (409, True)


def test_who_cannot_sign_does_not_begin(tmp_path: Path) -> None:
    mine = issue_certificate(
        create_certificate_authority(tmp_path, "a", time.time()).parent,
        x509.CertificateSubject("n", "manager"),
        time.time(),
    )
    config = NodeConfig(
        name="n", directory=tmp_path, store=("a:1",), certificates=mine, authority=tmp_path / "authority"
    )
    key = tmp_path / "authority" / "ca-key.pem"
    for content, reason in (
        (x509.new_private_key(), "ca-key.pem is not the key of ca.pem"),
        (b"-", "no private key"),
    ):
        key.write_bytes(content)
        with pytest.raises(Unavailable, match=reason):
            JoinServer(config, Doorkeeper(), SystemClock(), Told())
    key.unlink()
    with pytest.raises(Unavailable, match="No such file"):
        JoinServer(config, Doorkeeper(), SystemClock(), Told())


async def test_only_a_manager_gets_to_see_the_secret(door: Door, tmp_path: Path) -> None:
    tokens, place = door.keeper.view.join_tokens, door.url.removeprefix("https://")
    assert tokens is not None
    new = NodeConfig(name="new", directory=tmp_path, join=place, join_token=tokens.token_for_role("worker"))
    host = place.partition(":")[0]
    issue_certificate(
        tmp_path, x509.CertificateSubject("node-1", "worker", (), (host,)), time.time(), replace=True
    )
    with pytest.raises(Unavailable, match="certificate is not valid for 'swarm-manager'"):
        await ensure_joined(new)
    issue_certificate(
        tmp_path, x509.CertificateSubject("node-1", "manager", (), (host,)), time.time(), replace=True
    )
    config = await ensure_joined(new)
    assert (config.role, config.store, config.certificates) == (
        "worker",
        ("10.0.0.1:2379",),
        tmp_path / "certificates",
    )


async def test_who_guesses_is_heard_no_more(door: Door) -> None:
    for _ in range(REFUSALS_MAX):
        status, said = await door.post(door.request(secret="0" * 25))
        assert status == 400
        assert said["message"].endswith("A valid join token is necessary to join this cluster")
    status, _ = await door.post(door.request())
    assert status == 429
    assert {event for event, _ in door.told.events} == {"join.refused"}


async def test_who_guesses_on_many_connections_gets_no_more_attempts(door: Door) -> None:
    """All of them have been heard before the first guess is whole."""
    guess = door.request(secret="0" * 25)
    all_open = asyncio.Barrier(REFUSALS_MAX + 2)

    async def slowly() -> AsyncIterator[bytes]:
        yield guess[:1]
        await all_open.wait()
        await door.authority_shown()  # by its answer, what came earlier has been read
        yield guess[1:]

    answers = await asyncio.gather(*(door.post(slowly()) for _ in range(all_open.parties)))
    assert [status for status, _ in answers].count(400) == REFUSALS_MAX


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        (b"", "this is no request to join"),
        (b'{"secret": 1}', "this is no request to join"),
        (random.Random(1).randbytes(2000), "this is no request to join"),
        (b" " * 100_000, "more than 16384 bytes"),
    ],
    ids=["nothing", "another shape", "noise", "too much"],
)
async def test_junk_is_refused_in_words(door: Door, body: bytes, reason: str) -> None:
    status, said = await door.post(body)
    assert (status, reason in said["message"]) == (400, True)


async def test_nothing_is_signed_that_makes_no_sense(door: Door) -> None:
    for request in (
        door.request(signing_request="-"),
        door.request(address="everywhere"),
        door.request(address="10.0.0.0/8"),
    ):
        status, _ = await door.post(request)
        assert status == 400
