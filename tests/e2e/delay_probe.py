"""A server and client whose functions a test calls by lines of JSON. It runs as `python -c`.

All probes of a machine have the same monotonic clock, so a datagram can carry its time of sending.
"""

import contextlib
import json
import random
import socket
import struct
import sys
import threading
import time
from collections import defaultdict

PORT = 7000
HEADER = struct.Struct("!IId")
"""A datagram's stream, number and time of sending."""
SO_MEMINFO, ALL_PROTOCOLS = 55, 3

arrivals = defaultdict(list)
sockets = {}
transfers = {}


def in_background(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def serve():
    """Echo each connection, and note each datagram."""

    def note():
        while True:
            stream, number, sent_at = HEADER.unpack_from(sink.recv(2000))
            arrivals[stream].append((number, sent_at, time.monotonic()))

    def echo(connection):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with connection, contextlib.suppress(OSError):
            while data := connection.recv(1 << 20):
                connection.sendall(data)

    def accept():
        while True:
            in_background(echo, listener.accept()[0])

    sink = sockets["sink"] = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    sink.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
    sink.bind(("::", PORT))
    listener = socket.create_server(("::", PORT), family=socket.AF_INET6, dualstack_ipv6=True)
    in_background(note)
    in_background(accept)


def send(address, stream, count, size, gap_s):
    """Send numbered datagrams. The socket has no peer, so that no ICMP error stops it."""
    if address not in sockets:
        sockets[address] = socket.socket(
            socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM
        )
    for number in range(count):
        sockets[address].sendto(HEADER.pack(stream, number, time.monotonic()).ljust(size), (address, PORT))
        if gap_s:
            time.sleep(gap_s)


def received(stream):
    """Return the datagrams of a stream, and how many of all streams have found the socket full."""
    return arrivals[stream][:], struct.unpack(
        "32xI", sockets["sink"].getsockopt(socket.SOL_SOCKET, SO_MEMINFO, 36)
    )[0]


def connect(name, address, port):
    """Return whether the connection is open."""
    try:
        sockets[name] = socket.create_connection((address, port), timeout=60)
        sockets[name].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        chat(name, 1, 1)
    except OSError, AssertionError:
        return False
    return True


def close(name):
    sockets.pop(name).close()


def chat(name, count, size):
    """Return the shortest round trip of some messages."""
    times = []
    with sockets[name].makefile("rb") as echoes:
        for _ in range(count):
            message, begun = random.randbytes(size), time.monotonic()
            sockets[name].sendall(message)
            assert echoes.read(size) == message
            times.append(time.monotonic() - begun)
    return min(times)


def begin_transfer(name):
    """Send long messages until end_transfer()."""

    def transfer():
        while not state["ends"]:
            chat(name, 1, 50_000)
            state["messages"] += 1
            time.sleep(0.005)  # at full speed, it would take both cores
        state["is_whole"] = True

    state = transfers[name] = {"messages": 0, "ends": False, "is_whole": False}
    state["thread"] = in_background(transfer)


def count_messages(name):
    assert transfers[name]["thread"].is_alive(), f"the transfer {name} has broken"
    return transfers[name]["messages"]


def end_transfer(name):
    transfers[name]["ends"] = True
    transfers[name]["thread"].join()
    return transfers[name]["is_whole"]


def begin_sniffing():
    sockets["sniffer"] = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS))
    sockets["sniffer"].setblocking(False)


def end_sniffing():
    """Return the MAC addresses, the TTL and the IP addresses with which TCP segments have arrived."""
    seen = set()
    with sockets.pop("sniffer") as sniffer, contextlib.suppress(BlockingIOError):
        while True:
            frame, (_, ethertype, kind, *_) = sniffer.recvfrom(2000)
            if kind == socket.PACKET_OUTGOING:
                continue
            if ethertype == socket.ETHERTYPE_IP and frame[23] == socket.IPPROTO_TCP:
                seen.add((frame[:6].hex(":"), frame[6:12].hex(":"), frame[22], frame[26:34].hex()))
            elif ethertype == socket.ETHERTYPE_IPV6 and frame[20] == socket.IPPROTO_TCP:
                seen.add((frame[:6].hex(":"), frame[6:12].hex(":"), frame[21], frame[22:54].hex()))
    return sorted(seen)


if __name__ == "__main__":
    for line in sys.stdin:
        function, *arguments = json.loads(line)
        print(json.dumps(globals()[function](*arguments)), flush=True)
