"""Whatever is sent to a supervisor is answered, or ignored; it goes on."""

import json
import selectors
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cluster.command import COMMAND_BYTES_MAX, Command
from shoal.cluster.live.supervisor_commands import UNFINISHED_MAX, SupervisorCommandServer
from shoal.cluster.record import ClusterError
from tests.support.waiting import TIMEOUT_S


class Desk:
    """A supervisor that only takes commands."""

    def __init__(self, directory: Path) -> None:
        self.path = directory / "supervisor.sock"
        self.selector = selectors.DefaultSelector()
        self.obeyed: list[Command] = []
        self.starting: set[str] = set()
        self.commands = SupervisorCommandServer(
            self.path, self.selector, self.obey, lambda command: command.node not in self.starting
        )

    def obey(self, command: Command) -> None:
        self.obeyed.append(command)
        if command.node == "nosuch":
            raise ClusterError("there is no such node")
        if command.node == "bug":
            raise KeyError(command.node)

    def work(self) -> None:
        """Do all that there is to do."""
        while ready := self.selector.select(0):
            for key, _ in ready:
                key.data()

    def connect(self, said: bytes = b"") -> socket.socket:
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        connection.settimeout(TIMEOUT_S)
        connection.connect(str(self.path))
        connection.sendall(said)
        self.work()
        return connection

    def emit(self, said: bytes) -> dict[str, str]:
        """One command, and the answer."""
        with self.connect(said) as connection:
            connection.shutdown(socket.SHUT_WR)
            self.work()
            answer: dict[str, str] = json.loads(connection.recv(65536))
            return answer


@pytest.fixture
def desk(tmp_path: Path) -> Iterator[Desk]:
    made = Desk(tmp_path)
    yield made
    made.commands.close()
    made.selector.close()


def test_a_command_is_obeyed_and_its_failure_told(desk: Desk) -> None:
    assert desk.path.stat().st_mode & 0o777 == 0o600
    assert desk.emit(b'{"command": "restart", "node": "node-2"}') == {}
    assert desk.emit(b'{"command": "lose-store-member", "member": "2", "duration_s": "1.5"}') == {}
    assert desk.obeyed == [
        Command("restart", node="node-2"),
        Command("lose-store-member", member=2, duration_s=1.5),
    ]
    assert desk.emit(b'{"command": "restart", "node": "nosuch"}') == {"error": "there is no such node"}
    assert desk.emit(b'{"command": "restart", "node": "bug"}') == {
        "error": "the supervisor has a bug: KeyError('bug')"
    }


def test_a_restart_is_answered_when_the_node_has_started(desk: Desk) -> None:
    desk.starting.add("node-2")
    with desk.connect(b'{"command": "restart", "node": "node-2"}') as waiting:
        waiting.shutdown(socket.SHUT_WR)
        desk.work()
        assert desk.emit(b'{"command": "stop"}') == {}
        waiting.setblocking(False)
        with pytest.raises(BlockingIOError):
            waiting.recv(100)
        desk.starting.clear()
        desk.commands.answer_finished_commands()
        assert waiting.recv(100) == b"{}"


@pytest.mark.parametrize(
    "said",
    [
        *(b"", b"[1]", b"1", b"null", b'"stop"', b"{}", b"\xff", b"{", b"[" * 4000, b'{"command": 1}'),
        *(b'{"command": ["stop"]}', b'{"command": "jump"}', b'{"command": "stop", "now": 1}'),
        *(b'{"command": "restart", "node": 1}', b'{"command": "lose-store-member", "member": null}'),
    ],
)
def test_what_is_no_command_is_refused(desk: Desk, said: bytes) -> None:
    assert desk.emit(said)["error"].startswith("this is not a command: ")
    assert desk.obeyed == []


def test_slow_silent_and_endless_callers_hold_up_nobody(desk: Desk) -> None:
    slow = desk.connect(b'{"command": ')
    silent = [desk.connect() for _ in range(UNFINISHED_MAX - 2)]
    assert desk.emit(b'{"command": "stop"}') == {}
    slow.sendall(b'"restart", "node": "node-1"}')
    slow.shutdown(socket.SHUT_WR)
    desk.work()
    assert slow.recv(100) == b"{}"
    with desk.connect(b"x" * (COMMAND_BYTES_MAX + 1)) as endless:
        assert b"a command has at most 4096 bytes" in endless.recv(100)
    more = [desk.connect() for _ in range(3)]
    assert silent[0].recv(100) == b"", "the oldest is cut off"
    assert desk.emit(b'{"command": "stop"}') == {}
    for connection in (slow, *silent, *more):
        connection.close()
    desk.work()
    assert len(desk.selector.get_map()) == 1
