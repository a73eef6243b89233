"""A guarded command reaches its own servers and those that it is given, and no other on this machine."""

import errno
import os
import socket
import subprocess
import sys
import time

import pytest

from shoal.system.linux.connection_guard import Rules, command_prefix

CONNECT = """
import socket, sys
def reaches(family, address):
    with socket.socket(family) as client:
        return not client.connect_ex(address)
"""
SEND_MANY = """
import ctypes, struct
parts = struct.pack("H", 2) + struct.pack("!H4B8x", address[1], 127, 0, 0, 1), b"abc"
name, data = map(ctypes.create_string_buffer, parts)
piece = (ctypes.c_size_t * 2)(ctypes.addressof(data), 3)
message = (ctypes.c_size_t * 8)(ctypes.addressof(name), 16, ctypes.addressof(piece), 1)
print(ctypes.CDLL(None).sendmmsg(client.fileno(), message, 1, 0))
"""


@pytest.fixture
def guarded(tmp_path):
    (log := tmp_path / "log").touch()

    def run(*command, **changes):
        rules = Rules(str(log), [], [], os.readlink("/proc/self/ns/net"), [], time.time() + 1)._replace(
            **changes
        )
        words = [*command_prefix(rules), *command]
        return subprocess.run(words, capture_output=True, text=True, check=False, start_new_session=True)

    return run


def reaches(guarded, family, address, **changes):
    done = guarded(sys.executable, "-Sc", f"{CONNECT}print(reaches({int(family)}, {address!r}))", **changes)
    return {"True\n": True, "False\n": False}[done.stdout]


@pytest.mark.parametrize(
    ("bound", "called"),
    [
        ("127.0.0.1", "127.0.0.1"),
        ("127.0.0.1", "0.0.0.0"),
        ("127.0.0.1", "::ffff:127.0.0.1"),
        ("127.0.0.9", "127.0.0.9"),
        ("::1", "::1"),
    ],
)
def test_a_server_of_the_user_is_refused_unless_it_is_named(guarded, tmp_path, bound, called):
    families = [socket.AF_INET6 if ":" in address else socket.AF_INET for address in (bound, called)]
    try:
        server = socket.create_server((bound, 0), family=families[0])
    except OSError:
        pytest.skip("this machine has no IPv6")
    with server:
        port = server.getsockname()[1]
        assert not reaches(guarded, families[1], (called, port))
        assert (tmp_path / "log").read_text().replace("[::1]", "::1") == f"port {bound}:{port}\n"
        assert reaches(guarded, families[1], (called, port), ports=[port])
        assert reaches(guarded, families[1], (called, port), processes=[os.getpid()])


@pytest.mark.parametrize(
    ("name", "is_new", "logged"), [("db", False, "socket"), ("db", True, ""), ("docker.sock", True, "engine")]
)
def test_a_unix_socket_is_refused_if_it_is_old_or_an_engine(
    guarded, tmp_path, monkeypatch, name, is_new, logged
):
    monkeypatch.chdir(tmp_path)
    with socket.create_server(name, family=socket.AF_UNIX):
        assert reaches(guarded, socket.AF_UNIX, name, **{"since": 0} if is_new else {}) == (not logged)
    assert (tmp_path / "log").read_text().partition(" ")[0] == logged


@pytest.mark.parametrize("bound", ["127.0.0.1", "0.0.0.0"])
@pytest.mark.parametrize(
    ("sending", "said"),
    [
        ("print(client.sendto(b'abc', address))", "3"),
        ("print(client.sendmsg([b'a', b'bc'], [], 0, address))", "3"),
        ("print(client.connect_ex(address) or client.send(b'abc'))", str(errno.ECONNREFUSED)),
        (SEND_MANY, "-1"),
    ],
    ids=["sendto", "sendmsg", "connect", "sendmmsg"],
)
def test_no_datagram_reaches_a_server_of_the_user_unless_it_is_named(guarded, bound, sending, said):
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((bound, 0))
        port = server.getsockname()[1]
        code = f"import socket; client = socket.socket(type=socket.SOCK_DGRAM); address = '127.0.0.1', {port}"
        command = sys.executable, "-Sc", f"{code}\n{sending}"
        assert guarded(*command).stdout == f"{said}\n"
        with pytest.raises(BlockingIOError):
            server.recv(9, socket.MSG_DONTWAIT)
        guarded(*command, ports=[port])
        assert server.recv(9, socket.MSG_DONTWAIT) == b"abc"


@pytest.mark.parametrize(("bridge", "logged"), [("br-0123456789ab", "port 172.30.0.2:5432\n"), ("lan", "")])
def test_a_container_of_the_user_s_engine_is_refused_at_its_own_address(tmp_path, bridge, logged):
    (log := tmp_path / "log").touch()
    code = f"""
import os, subprocess, sys
from shoal.system.linux.connection_guard import Rules, command_prefix
for line in ("link add {bridge} type bridge", "addr add 172.30.0.1/24 dev {bridge}", "link set {bridge} up"):
    subprocess.run(["ip", *line.split()], check=True)
rules = Rules({str(log)!r}, [], [], os.readlink("/proc/self/ns/net"), [], 0)
call = "import socket; socket.socket(type=socket.SOCK_DGRAM).connect_ex(('172.30.0.2', 5432))"
subprocess.run([*command_prefix(rules), sys.executable, "-Sc", call], check=True)
"""
    in_own_network = "unshare", "--map-root-user", "--net"
    if subprocess.run([*in_own_network, "ip", "link", "add", "b0", "type", "bridge"], check=False).returncode:
        pytest.skip("this machine allows no network namespace with a bridge")
    subprocess.run([*in_own_network, sys.executable, "-c", code], check=True, start_new_session=True)
    assert log.read_text() == logged


def test_the_command_gets_no_ring_that_would_connect_past_the_guard(guarded):
    code = "import ctypes as c; c.CDLL(None, use_errno=True).syscall(425, 1, None); print(c.get_errno())"
    assert guarded(sys.executable, "-Sc", code).stdout == f"{errno.ENOSYS}\n"


def test_no_signal_interrupts_a_connection_that_does_not_block(guarded):
    code = """
import signal, socket
server = socket.create_server(("127.0.0.1", 0))
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)
results = set()
for _ in range(300):
    with socket.socket() as client:
        client.setblocking(False)
        results.add(client.connect_ex(server.getsockname()))
signal.setitimer(signal.ITIMER_REAL, 0)
print(*results)
"""
    assert guarded(sys.executable, "-Sc", code).stdout == f"{errno.EINPROGRESS}\n"


@pytest.mark.skipif(os.uname().machine != "x86_64", reason="elsewhere, a tracer cannot restart the call")
@pytest.mark.long
def test_the_end_of_a_child_interrupts_no_call(guarded):
    code = """
import ctypes, select, subprocess
subprocess.Popen(["sleep", "0.1"])
events = select.epoll()
print(ctypes.CDLL(None).epoll_wait(events.fileno(), ctypes.create_string_buffer(16), 1, 400))
"""
    assert guarded(sys.executable, "-Sc", code).stdout == "0\n"


def test_a_stopped_process_rests_until_it_is_continued(guarded):
    script = """
        sh -c 'kill -STOP $$; echo second' &
        sleep 0.3; echo first; while kill -CONT $!; do sleep 0.1; done
    """
    assert guarded("sh", "-c", script).stdout == "first\nsecond\n"


def test_a_command_that_cannot_be_guarded_does_not_run(guarded):
    inner = command_prefix(Rules("", [], [], "", [], 0))  # a process can have only one tracer
    done = guarded(*inner, "echo", "ran")
    assert (done.returncode, done.stdout) == (126, "")
    assert "its connections cannot be guarded" in done.stderr


def test_a_daemon_of_the_command_reaches_the_command_s_servers_after_its_end(guarded, tmp_path):
    daemon = f"""{CONNECT}
import os, time
if not os.fork():
    os.setsid(); os.closerange(0, 3); time.sleep(0.3)
    server = socket.create_server(("127.0.0.1", 0))
    open(sys.argv[1], "w").write(str(reaches(socket.AF_INET, server.getsockname())))
"""
    (result := tmp_path / "result").touch()
    guarded(sys.executable, "-Sc", daemon, str(result))
    deadline = time.monotonic() + 20
    while not result.read_text() and time.monotonic() < deadline:
        time.sleep(0.05)
    assert result.read_text() == "True"


@pytest.mark.parametrize(
    ("command", "code"),
    [
        (("sh", "-c", "trap : TERM INT; kill 0; kill -INT 0; exit 3"), 3),
        (("sh", "-c", "exit 7"), 7),
        (("sh", "-c", "kill -PIPE $$"), 141),
        (("no-such-program",), 127),
    ],
)
def test_the_exit_code_is_that_of_the_command(guarded, command, code):
    assert guarded(*command).returncode == code


def test_the_command_gets_the_environment_as_it_is(guarded, monkeypatch):
    for name in ("LC_ALL", "LC_CTYPE", "LANG"):
        monkeypatch.delenv(name, raising=False)
    assert guarded("env").stdout == subprocess.check_output(["env"], text=True)
