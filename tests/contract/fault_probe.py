"""Sends and records numbered datagrams and uploads. The contracts of faults run it in containers."""

import contextlib
import json
import random
import socket
import struct
import sys
import threading
import time

HEADER = struct.Struct("!HHd")
"""Number of the stream, number of the datagram, and when it was sent."""
ORDER_PORT = 10
UPLOAD_BYTES = 1_500_000
REPLY = b"HTTP/1.1 204 Stored\r\n\r\n"


def datagram(stream, number, sent, size):
    header = HEADER.pack(stream, number, sent)
    return (header * (size // len(header) + 1))[:size]


def receive():
    """Write a line for each datagram: stream, number, sent, arrived, size, whether it is intact."""
    with socket.socket(type=socket.SOCK_DGRAM) as receiver, open("/tmp/arrived", "w", buffering=1) as log:
        receiver.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
        receiver.bind(("", 9))
        for port, handle in ((9, take_upload), (ORDER_PORT, upload)):
            server = socket.create_server(("", port))
            threading.Thread(target=serve, args=(server, handle), daemon=True).start()
        print("ready", flush=True)
        while data := receiver.recv(2000):
            header = HEADER.unpack_from(data)
            row = (*header, time.time(), len(data), data == datagram(*header, len(data)))
            log.write(json.dumps(row) + "\n")


def send(to, stream, count, gap_s, sizes, source_port):
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.bind(("", source_port))
        for number in range(count):
            sender.sendto(datagram(stream, number, time.time(), sizes[number % len(sizes)]), tuple(to))
            time.sleep(gap_s)


def read(stream):
    with open("/tmp/arrived") as log:
        print("".join(line for line in log if line.startswith(f"[{stream},") and line.endswith("\n")), end="")


def serve(server, handle):
    while True:
        with server.accept()[0] as peer, contextlib.suppress(OSError):
            handle(peer)


def request():
    header = b"POST / HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % UPLOAD_BYTES
    return header + random.Random(0).randbytes(UPLOAD_BYTES)


def take_upload(peer):
    expected = request()
    with peer.makefile("rb") as received:
        peer.sendall(REPLY if received.read(len(expected)) == expected else b"damaged")


def order_upload(to, name):
    """Let the container's main program upload, so that the test can heal the fault meanwhile."""
    with socket.create_connection(("127.0.0.1", ORDER_PORT)) as peer:
        peer.sendall(json.dumps((to, name)).encode())


def upload(order):
    to, name = json.loads(order.recv(200))
    try:
        with socket.create_connection(tuple(to)) as peer:
            peer.sendall(request())
            outcome = {REPLY: "intact", b"damaged": "damaged"}.get(peer.recv(200), "broken")
    except OSError:
        outcome = "broken"
    print(f"{name}: {outcome}", flush=True)


if __name__ == "__main__":
    {"receive": receive, "send": send, "read": read, "upload": order_upload}[sys.argv[1]](
        *json.loads(sys.argv[2])
    )
