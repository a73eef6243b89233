"""Mutual TLS between nodes: who is refused, by whom, and what is said of it."""

import asyncio
import socket
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

import grpc
import pytest

from shoal.cluster.authority import create_certificate_authority, issue_certificate
from shoal.cluster.live.etcd import EtcdProcess
from shoal.kvstore.errors import StoreUnavailable
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.etcd_connection import SERVER_NAME
from shoal.kvstore.store import Put, Transaction
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.grpc import server
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.edge.grpc.control import GrpcControlTransport
from shoal.node.edge.tls.authorization import AuthorizationInterceptor
from shoal.node.edge.tls.credentials import ReloadingTlsCredentials
from shoal.node.edge.tls.handshake_errors import check_tls_handshake
from shoal.node.edge.tls.x509 import DAY_S, CertificateSubject
from shoal.node.errors import Failed, Unavailable
from shoal.node.interfaces import NodeUnreachable
from tests.contract.test_control import Answers
from tests.support.addresses import free_port, some_address
from tests.support.real_etcd import some_member
from tests.support.rpc_nodes import Told, serving
from tests.support.waiting import TIMEOUT_S


@pytest.fixture
def authority(tmp_path: Path) -> Path:
    """A directory with an authority."""
    directory = tmp_path / "certificates"
    create_certificate_authority(directory, "classroom", time.time())
    return directory


def node(
    authority: Path, name: str, address: str = "127.0.0.1", age_days: float = 0
) -> ReloadingTlsCredentials:
    """A certificate for a node, made so many days ago."""
    made = time.time() - age_days * DAY_S
    return ReloadingTlsCredentials(
        issue_certificate(authority, CertificateSubject(name, "manager", (), (address,)), made, replace=True)
    )


@dataclass(frozen=True)
class Served:
    """A node that answers, and what it told."""

    address: str
    told: Told
    answers: Answers

    async def refuses(self, caller: ReloadingTlsCredentials | None, sender: str) -> str:
        """Let somebody call it: "" if it was heard, else what the caller's log says of the refusal."""
        told = Told()
        control = GrpcControlTransport(SystemClock(), caller, told)
        try:
            await control.measure_round_trip(self.address, sender=sender, timeout_s=TIMEOUT_S)
        except NodeUnreachable:
            assert self.answers.probes == []
            reasons = [str(fields["reason"]) for event, fields in told.events if event == "call.refused"]
            return " ".join(reasons) or "refused without a word"
        finally:
            await control.close()
        assert self.answers.probes.pop() == sender
        return ""


@asynccontextmanager
async def served(credentials: ReloadingTlsCredentials, address: str = "") -> AsyncIterator[Served]:
    host = address or some_address()
    port = free_port(host, socket.SOCK_STREAM)
    control, answers, told = GrpcControlTransport(SystemClock()), Answers(), Told()
    control.serve_control_calls(answers)
    async with serving(host, port, control, admission=AuthorizationInterceptor(credentials, told)):
        yield Served(f"{host}:{port}", told, answers)


async def test_nodes_of_one_authority_hear_each_other(authority: Path) -> None:
    host = some_address()
    async with served(node(authority, "node-1", host), host) as server:
        assert await server.refuses(node(authority, "node-2"), "node-2") == ""


async def test_a_caller_without_a_good_certificate_is_refused_and_told_why(
    authority: Path, tmp_path: Path
) -> None:
    host, elsewhere = some_address(), tmp_path / "elsewhere"
    create_certificate_authority(elsewhere, "somebody", time.time())
    alien = node(elsewhere, "node-2").directory
    (alien / "ca.pem").write_bytes((authority / "authority" / "ca.pem").read_bytes())
    async with served(node(authority, "node-1", host), host) as server:
        begin = f"{server.address} refuses the certificate"
        assert await server.refuses(None, "node-2") == "refused without a word"
        reason = await server.refuses(ReloadingTlsCredentials(alien), "node-2")
        assert reason.startswith(f'{begin} {alien}/cert.pem: it was signed by "somebody"')
        reason = await server.refuses(node(authority, "node-2", age_days=91), "node-2")
        assert reason.startswith(f"{begin} {authority}/node-2/cert.pem: it has expired on")


async def test_a_node_without_a_good_certificate_is_refused_by_its_callers(
    authority: Path, tmp_path: Path
) -> None:
    host, caller, elsewhere = some_address(), node(authority, "node-2"), tmp_path / "elsewhere"
    create_certificate_authority(elsewhere, "somebody", time.time())
    for credentials, reason in (
        (node(elsewhere, "node-1", host), "unable to get local issuer certificate"),
        (node(authority, "node-1", host, age_days=91), "certificate has expired"),
        (node(authority, "node-3", "10.0.0.3"), "IP address mismatch"),
    ):
        async with served(credentials, host) as server:
            said = await server.refuses(caller, "node-2")
            assert said.startswith(f"the certificate that {server.address} shows is refused here: {reason}")


async def test_a_node_speaks_in_its_own_name_only(authority: Path) -> None:
    host = some_address()
    async with served(node(authority, "node-1", host), host) as server:
        reason = 'the call says that it comes from "node-3", and its certificate is for "node-2"'
        said = await server.refuses(node(authority, "node-2"), "node-3")
        assert said == f"{server.address} refuses the call: {reason}"
        [(event, fields)] = server.told.events
        assert (event, fields["reason"]) == ("call.refused", reason)


@pytest.mark.parametrize("name", ["etcd", "ETCD", "etcd.", "127.0.0.1"])
async def test_a_node_cannot_pose_as_a_host_by_its_name(authority: Path, name: str) -> None:
    """New nodes choose their names, and the store is known by the name etcd."""
    caller = node(authority, "node-2")
    async with served(node(authority, name, "10.0.0.9"), "127.0.0.1") as server:
        expected = SERVER_NAME if name != "127.0.0.1" else name
        with pytest.raises(Unavailable, match="is refused here"):
            await check_tls_handshake(server.address, caller, time.time(), expected)
        options = [("grpc.ssl_target_name_override", expected)]
        async with grpc.aio.secure_channel(
            server.address, caller.grpc_channel_credentials(), options
        ) as channel:
            with pytest.raises(grpc.aio.AioRpcError) as refused:
                await channel.unary_unary("/etcdserverpb.KV/Range")(b"", timeout=TIMEOUT_S)
            assert refused.value.code() is grpc.StatusCode.UNAVAILABLE


async def test_only_the_bench_breaks_and_inspects_nodes(authority: Path) -> None:
    host = some_address()
    bench = ReloadingTlsCredentials(
        issue_certificate(authority, CertificateSubject("bench", "client"), time.time())
    )
    async with served(node(authority, "node-1", host), host) as server:
        async with NodeClient(server.address, TIMEOUT_S, bench) as client:
            assert await client.list_active_faults() == ()
            assert (await client.fetch_status()).name == "node-1"
        async with NodeClient(server.address, TIMEOUT_S, node(authority, "node-2")) as client:
            with pytest.raises(
                Failed, match="answers a client, and the certificate is for the manager node-2"
            ):
                await client.heal_all()
        assert "certificate is for the client bench" in await server.refuses(bench, "bench")


async def test_new_files_count_without_a_restart(authority: Path) -> None:
    """Both certificates end, and new ones take their places: nobody is started again."""
    host = some_address()
    mine, theirs = node(authority, "node-1", host, age_days=91), node(authority, "node-2", age_days=91)
    async with served(mine, host) as server:
        control = GrpcControlTransport(SystemClock(), theirs, Told())
        with pytest.raises(NodeUnreachable):
            await control.measure_round_trip(server.address, sender="node-2", timeout_s=TIMEOUT_S)
        node(authority, "node-1", host)
        with pytest.raises(NodeUnreachable):  # the caller's own has still ended
            await control.measure_round_trip(server.address, sender="node-2", timeout_s=TIMEOUT_S)
        node(authority, "node-2")
        await control.measure_round_trip(server.address, sender="node-2", timeout_s=TIMEOUT_S)
        await control.close()


async def test_nobody_else_is_blamed_for_spoilt_files(authority: Path) -> None:
    credentials = node(authority, "node-1")
    (credentials.directory / "cert.pem").write_text("-")
    with pytest.raises(Unavailable) as refused:
        await check_tls_handshake("127.0.0.1:1", ReloadingTlsCredentials(credentials.directory), time.time())
    said = str(refused.value)
    assert said == f"the files in {credentials.directory} are of no use: this is no certificate in PEM form"


async def test_half_of_a_new_pair_does_not_count(authority: Path) -> None:
    credentials = node(authority, "node-1")
    before = credentials.grpc_channel_credentials()
    certificate = (credentials.directory / "cert.pem").read_bytes()
    node(authority, "node-1")
    newer = (credentials.directory / "cert.pem").read_bytes()
    (credentials.directory / "cert.pem").write_bytes(certificate)
    assert credentials.grpc_channel_credentials() is before
    (credentials.directory / "cert.pem").write_bytes(newer)
    assert credentials.grpc_channel_credentials() is not before


@pytest.mark.long
async def test_the_store_is_reached_with_new_certificates_and_watches_go_on(
    authority: Path, tmp_path: Path
) -> None:
    subject = CertificateSubject("etcd-1", "store", (SERVER_NAME,), ("127.0.0.1",))
    member = replace(some_member(tmp_path), certificates=issue_certificate(authority, subject, time.time()))
    etcd, mine = EtcdProcess(member), node(authority, "node-1")
    store = EtcdStore([member.client_endpoint], credentials=mine.grpc_channel_credentials)
    try:
        etcd.start()
        await etcd.wait_ready()
        async with store.watch("/a", 1) as updates:
            node(authority, "node-1")
            await store.commit(Transaction((), (Put("/a", b"new"),)))
            async with asyncio.timeout(TIMEOUT_S):
                batch = await anext(updates)
        assert [event.key for event in batch.events] == ["/a"]

        node(authority, "node-1", age_days=91)
        with pytest.raises(StoreUnavailable):
            await store.get("/a")
        now = time.time()
        with pytest.raises(Unavailable, match="it has expired on"):
            await check_tls_handshake(member.client_endpoint, mine, now, SERVER_NAME)
        node(authority, "node-1")
        assert await store.get("/a") is not None
    finally:
        await store.close()
        etcd.kill()


async def test_callers_change_nothing_in_a_server_whose_files_are_the_same(
    authority: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """gRPC frees what it had when it gets something new: a thousand callers at once crashed the node."""
    made = []
    make = grpc.ssl_server_certificate_configuration
    monkeypatch.setattr(
        grpc, "ssl_server_certificate_configuration", lambda *held: made.append(held) or make(*held)
    )
    host = some_address()
    async with served(node(authority, "node-1", host), host) as server:
        for name in ("node-2", "node-3", "node-4"):
            assert await server.refuses(node(authority, name), name) == ""
    assert len(made) == 1


async def test_strangers_who_only_connect_do_not_take_all_files_of_a_node(
    authority: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "CONNECTIONS_MAX", 4)
    monkeypatch.setattr(server, "HANDSHAKE_S", 0.2)
    host = some_address()
    async with served(node(authority, "node-1", host), host) as serving_node:
        strangers = [await asyncio.open_connection(*serving_node.address.split(":")) for _ in range(12)]
        async with asyncio.timeout(TIMEOUT_S):
            for reader, writer in strangers:
                with suppress(ConnectionError):
                    assert await reader.read() == b""
                writer.close()
        assert await serving_node.refuses(node(authority, "node-2"), "node-2") == ""
