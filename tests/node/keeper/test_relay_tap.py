"""The calls of this machine's clients count as the clients have seen them, whatever the server sees."""

import http.client
import itertools
import math
import socket
import time
from contextlib import ExitStack, suppress

import pytest

from shoal.cluster.calls.call_log import PROMPT_S
from shoal.node.chaos.calls.reports import Forgotten
from shoal.node.edge.real_machine.client_calls import ClientCallReader
from shoal.node.keeper import messages
from shoal.node.model.call_protocols import CallProtocol
from shoal.web.durations import BY_PROTOCOL, CLOSED, DurationRecorder
from shoal.web.journal import ClusterEventJournal
from tests.node.keeper.test_relay import Rig, read_all, reset
from tests.support.waiting import TIMEOUT_S

GET = b"GET /a HTTP/1.1\r\nHost: x\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
HELLO = bytes.fromhex("16030100 05 01000001 00")


class Watched(Rig):
    """A relay whose reports go to the recorder of the page."""

    def follow(self):
        ours, relays = socket.socketpair()
        with relays:
            messages.send(self.control, {"tap": True}, [relays.fileno()])
        ours.settimeout(TIMEOUT_S)
        self._records, self._reports = self._stack.enter_context(ours), []
        self._reader = ClientCallReader(bytes(4), itertools.count(1), self._reports.append)
        self.journal = ClusterEventJournal()
        self.recorder = DurationRecorder(self.journal)
        return self

    def read_reports(self, is_last):
        """Pass on the reports, up to the batch with the wanted one."""
        while True:
            self._reader.feed(self._records.recv(1 << 16))
            batch, self._reports[:] = list(self._reports), []
            for report in batch:
                self.recorder.log.record("relay", report, report.at)
            if any(map(is_last, batch)):
                return

    def calls(self, connection=1):
        """Return (duration, mark, what, said) of each call, once this connection has ended."""
        self.read_reports(lambda report: isinstance(report, Forgotten) and report.connection == connection)
        for _ in range(2):
            self.recorder.record_ended_calls(math.inf)
        records = self.journal.records_for_initial_page_load
        points = sorted(
            point for record in records if record.kind == "calls" for point in record.value["points"]
        )
        return [(point.duration_s, point.mark, point.what, point.said) for point in points]

    def outcomes(self, connection=1):
        return [call[1:] for call in self.calls(connection)]

    @property
    def notes(self):
        return self.journal.get("untimed", f"port  {self.address[1]}")


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


def answer(server, reply=OK):
    assert server.recv(999)
    server.sendall(reply)


def test_each_call_of_a_kept_connection_lasts_until_its_whole_answer(stack):
    rig = Watched(stack).follow()
    client, server = rig.pair()
    time.sleep(2 * PROMPT_S)  # as in a pool
    took = []
    for status in b"200", b"404", b"503":
        began = time.monotonic()
        client.sendall(GET)
        answer(server, OK.replace(b"200", status)[:-1])
        time.sleep(0.03)
        server.sendall(b"k")
        response = http.client.HTTPResponse(client)
        response.begin()
        assert response.read() == b"ok"
        response.close()
        took.append(time.monotonic() - began)
    reset(client)
    calls = rig.calls()
    assert [call[1:] for call in calls] == [
        ("ok", "GET /a", "200"),
        ("failed", "GET /a", "404"),
        ("failed", "GET /a", "503"),
    ]
    for (duration_s, *_), clients_s in zip(calls, took, strict=True):
        assert 0.02 <= duration_s <= clients_s + 0.01


@pytest.mark.parametrize("sent_before", [b"", OK[:-1]], ids=["no reply", "half a reply"])
@pytest.mark.parametrize("patience_s", [0.0, 0.1])
def test_a_call_that_is_answered_after_its_client_has_left_has_failed(stack, sent_before, patience_s):
    rig = Watched(stack).follow()
    client, server = rig.pair()
    client.sendall(GET)
    answer(server, sent_before)
    if sent_before:
        client.recv(999)
    time.sleep(patience_s)
    client.close()
    assert server.recv(9) == b""
    server.sendall(OK[len(sent_before) :])
    server.close()
    assert rig.outcomes() == [("failed", "GET /a", "the client gave up")]


def test_a_client_that_only_closes_its_direction_gets_its_answer(stack):
    rig = Watched(stack).follow()
    client, server = rig.pair()
    client.send(GET, socket.MSG_MORE)  # the FIN comes with the request, however busy the machine is
    client.shutdown(socket.SHUT_WR)
    assert read_all(server) == GET
    time.sleep(0.1)
    server.sendall(OK)
    server.close()
    assert read_all(client) == OK
    assert rig.outcomes() == [("ok", "GET /a", "200")]


def test_a_client_that_gives_up_during_the_handshake_has_failed_at_once(stack):
    rig = Watched(stack, backlog=0)
    stack.enter_context(socket.create_connection(rig.server.getsockname()))  # later SYNs get no answer
    client = rig.follow().connect()
    client.sendall(GET)
    time.sleep(0.1)
    client.close()
    rig.read_reports(lambda report: getattr(report, "is_by_caller", False))
    rig.close_port()
    ((duration_s, *outcome),) = rig.calls()
    assert outcome == ["failed", "GET /a", "no connection"]
    assert duration_s >= 0.09
    assert rig.notes == [CLOSED]


@pytest.mark.parametrize("hides_resets", [False, True])
def test_a_reset_is_a_failure(stack, hides_resets):
    rig = Watched(stack, hides_resets).follow()
    client, server = rig.pair()
    client.sendall(GET)
    server.recv(999)
    reset(server)
    with client, suppress(ConnectionResetError):
        client.recv(9)
    assert rig.outcomes() == [("failed", "GET /a", "the connection broke")]


def test_a_refused_call_counts_once(stack):
    rig = Watched(stack).follow()
    rig.server.close()
    with suppress(ConnectionError), rig.connect() as client:
        client.sendall(GET)
        client.recv(9)
    assert [(mark, said) for mark, _, said in rig.outcomes()] == [("failed", "no connection")]


def test_a_connection_from_before_the_measuring_is_read_from_its_next_call_on(stack):
    rig = Watched(stack)
    client, server = rig.pair()
    rig.follow().read_reports(lambda report: True)
    client.sendall(GET)
    answer(server)
    assert client.recv(999) == OK
    reset(client)
    assert rig.outcomes() == [("ok", "GET /a", "200")]


def test_tls_is_not_timed_and_a_connection_without_calls_is_no_failure(stack):
    rig = Watched(stack).follow()
    client, server = rig.pair()
    client.sendall(HELLO)
    answer(server, HELLO)
    client.recv(999)
    reset(client)
    assert rig.calls() == []
    assert rig.notes == [BY_PROTOCOL[CallProtocol.TLS]]
    client, server = rig.pair()
    time.sleep(2 * PROMPT_S)
    server.close()
    assert client.recv(9) == b""
    client.close()
    assert rig.calls(connection=2) == []


def test_a_large_reply_arrives_whole_while_calls_are_followed(stack):
    rig, body = Watched(stack).follow(), bytes(range(256)) * 4000
    client, server = rig.pair()
    client.sendall(GET)
    answer(server, reply := b"HTTP/1.0 200 OK\r\n\r\n" + body)
    server.close()
    assert read_all(client) == reply
    client.close()
    assert rig.outcomes() == [("ok", "GET /a", "200")]
