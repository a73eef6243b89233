"""The relay passes on bytes, EOF, resets and back pressure."""

import random
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from shoal.node.keeper import messages, relay

LOCALHOST = "127.0.0.1"


class Rig:
    """A relay in a thread, between two ports of localhost."""

    def __init__(self, stack, hides_resets=False, backlog=8):
        self._stack = stack
        self.server = stack.enter_context(socket.create_server((LOCALHOST, 0), backlog=backlog))
        self.control, relays_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        thread = threading.Thread(target=relay.Relay(stack.enter_context(relays_end)).serve)
        thread.start()
        stack.callback(thread.join)
        stack.enter_context(self.control)
        with socket.create_server((LOCALHOST, 0)) as listener:
            self.address = listener.getsockname()
            target = {"address": LOCALHOST, "port": self.server.getsockname()[1]}
            messages.send(
                self.control, {"serve": 1, "hides_resets": hides_resets} | target, [listener.fileno()]
            )
        self._is_open = True
        stack.callback(self.close_port)

    def close_port(self):
        if self._is_open:
            self._is_open = False
            messages.send(self.control, {"close": 1, "ends_all": True}, ())
            assert messages.receive(self.control)[0] == {"closed": 1}

    def connect(self):
        return self._stack.enter_context(socket.create_connection(self.address, timeout=30))

    def pair(self):
        client, server = self.connect(), self._stack.enter_context(self.server.accept()[0])
        server.settimeout(30)
        return client, server


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


def read_all(connection):
    return b"".join(iter(lambda: connection.recv(1 << 20), b""))


def reset(connection):
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


@pytest.mark.parametrize("pipes", [0, relay.PIPES_MAX])
@pytest.mark.parametrize("size", [0, 10, relay.READ_BYTES, 12_000_000])
def test_each_direction_arrives_whole_and_ends_by_itself(stack, monkeypatch, pipes, size):
    monkeypatch.setattr(relay, "PIPES_MAX", pipes)
    data, (client, server) = random.Random(size).randbytes(size), Rig(stack).pair()

    def send(connection):
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)

    with ThreadPoolExecutor(1) as pool:
        for sender, receiver in (client, server), (server, client):
            sent = pool.submit(send, sender)
            assert read_all(receiver) == data
            sent.result()


def test_a_reader_that_waits_stops_the_writer_but_no_other_connection(stack):
    rig = Rig(stack)
    (client, server), (other_client, other_server) = rig.pair(), rig.pair()
    server.settimeout(0.2)
    with pytest.raises(TimeoutError):
        server.sendall(bytes(200_000_000))
    other_client.sendall(b"ping")
    assert other_server.recv(9) == b"ping"
    reset(client)
    server.settimeout(30)
    with pytest.raises(ConnectionError):
        server.sendall(bytes(200_000_000))


@pytest.mark.parametrize("hides_resets", [False, True])
def test_a_server_s_reset_is_a_close_only_where_docker_s_proxy_would_be(stack, hides_resets):
    client, server = Rig(stack, hides_resets).pair()
    reset(server)
    if hides_resets:
        assert client.recv(9) == b""
    else:
        with pytest.raises(ConnectionResetError):
            client.recv(9)


def test_a_refused_client_gets_a_reset(stack):
    rig = Rig(stack, hides_resets=True)
    rig.server.close()
    with pytest.raises(ConnectionResetError):
        rig.connect().recv(9)


def test_a_closed_port_is_free_and_passes_on_the_last_words(stack):
    rig = Rig(stack)
    client, server = rig.pair()
    server.sendall(b"bye")
    server.close()
    rig.close_port()
    assert read_all(client) == b"bye"
    socket.create_server(rig.address).close()


def test_a_full_port_gives_up_an_unanswered_handshake_and_keeps_established_connections(stack, monkeypatch):
    monkeypatch.setattr(relay, "CLIENTS_MAX", 3)
    rig = Rig(stack, backlog=0)
    client, server = rig.pair()
    rig.connect()  # it fills the server's backlog, so later SYNs get no answer
    unanswered = rig.connect()
    rig.connect()
    with pytest.raises(ConnectionResetError):
        unanswered.recv(9)
    client.sendall(b"still there")
    assert server.recv(99) == b"still there"
