"""The contracts of the faults that hit single calls. test_faults.py checks them in both worlds."""

from tests.contract.fault_bench import Bench

COUNTING_SERVER = """
import contextlib, itertools, socket
server = socket.create_server(("", 80))
print("ready", flush=True)
for number in itertools.count(1):
    with server.accept()[0] as peer, contextlib.suppress(OSError):
        peer.recv(99), peer.send(b"%d" % number), peer.recv(1)
"""
REQUESTS = """
for request in (b"GET /post", b"POST /", b"POST /", b"postgres", b"post /", b"GET /"):
    with socket.create_connection(("counter", 80)) as peer:
        peer.send(request)
        try:
            print(peer.recv(9).decode())
        except ConnectionResetError:
            print("reset")
"""


def lose_reply(bench: Bench) -> None:
    server = bench.swarm.run(
        "counter", "python", "-c", COUNTING_SERVER, image="python", network="app", on="node-2"
    )
    server.wait_for_log("ready")
    bench.inject("lose-reply", request="POST", containers=["source"], to=["counter"])
    assert bench.python(REQUESTS).split() == ["1", "reset", "3", "4", "reset", "6"]
    assert bench.counted() == 2


HTTP_SERVER = r"""
import contextlib, socket
server, executed = socket.create_server(("", 80)), 0
print("ready", flush=True)
while True:
    with server.accept()[0] as peer, contextlib.suppress(OSError):
        executed += bool(peer.recv(99))
        peer.send(b"HTTP/1.1 20%d OK\r\n\r\n" % executed)
"""
THREE_CALLS = r"""
for _ in range(3):
    with socket.create_connection(ADDRESS, 4) as peer:
        began = time.monotonic()
        peer.send(b"POST /orders/17 HTTP/1.1\r\n\r\n")
        try:
            print(peer.recv(99).split()[1].decode() + "-late" * (time.monotonic() - began >= 2))
        except OSError as error:
            print(type(error).__name__)
"""
EFFECTS = {
    "lose-request": ({}, "201 ConnectionResetError 202"),
    "hold-reply": ({}, "201 TimeoutError 203"),
    "answer": ({"status": 503}, "201 503 202"),
    "delay-call": ({"delay": "2s"}, "201 202-late 203"),
}
"""The keys of each step, and what three calls get. The server's status counts the executed calls."""


def hit_second_call(bench: Bench, step: str) -> None:
    """The calls go through a published port, which hides both containers."""
    (keys, expected), port = EFFECTS[step], 9001 + list(EFFECTS).index(step)
    command = "python", "-c", HTTP_SERVER
    server = bench.swarm.run(step, *command, image="python", on="node-2", publish=[f"{port}:80"])
    server.wait_for_log("ready")
    bench.inject(step, request="POST /orders/*", skip=1, times=1, containers=["source"], to=[step], **keys)
    assert bench.python(THREE_CALLS.replace("ADDRESS", repr((bench.host, port)))).split() == expected.split()
    assert bench.counted() == 1
