"""Sends and records numbered datagrams. The contracts of faults run it in containers of both worlds."""

import json
import socket
import struct
import sys
import time

HEADER = struct.Struct("!HHd")
"""Number of the stream, number of the datagram, and when it was sent."""


def datagram(stream, number, sent, size):
    header = HEADER.pack(stream, number, sent)
    return (header * (size // len(header) + 1))[:size]


def receive():
    """Write a line for each datagram: stream, number, sent, arrived, size, whether it is intact."""
    with socket.socket(type=socket.SOCK_DGRAM) as receiver, open("/tmp/arrived", "w", buffering=1) as log:
        receiver.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
        receiver.bind(("", 9))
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


if __name__ == "__main__":
    {"receive": receive, "send": send, "read": read}[sys.argv[1]](*json.loads(sys.argv[2]))
