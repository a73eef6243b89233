"""Runs in each container: echoes lines on TCP and UDP, and sends the requests that it reads from stdin.

It prints a line of JSON for each event. It never repeats a datagram, so that each loss shows.
"""

import contextlib
import errno
import json
import os
import select
import socket
import struct
import sys
import time

readers, writers, clients = {}, {}, {}
"""The callback of each socket that waits, and each Client by its number."""
events = [["ready", 0, 0]]


def tag_of(line):
    """Return the number at the beginning of a message; 0 if a fault has damaged it."""
    word = line.strip()
    return int(word) if word.isdigit() else 0


def close(connection):
    """Close with a reset, so that nothing is retransmitted into the next case."""
    readers.pop(connection, None)
    writers.pop(connection, None)
    with contextlib.suppress(OSError):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def read_lines(connection, on_line, on_error):
    """Call on_line with each line that arrives."""
    rest = b""

    def read():
        nonlocal rest
        try:
            data = connection.recv(65536)
            if not data:
                raise OSError(errno.EPIPE, "closed")
            *lines, rest = (rest + data).split(b"\n")
            for line in lines:
                on_line(line + b"\n")
        except BlockingIOError:
            pass  # a datagram had a wrong checksum
        except OSError as error:
            if connection.type == socket.SOCK_STREAM:
                del readers[connection]
            on_error(error)

    readers[connection] = read


class Client:
    def __init__(self, protocol, address, port, source_port):
        self.socket = socket.socket(type=socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM)
        self.socket.setblocking(False)
        self.socket.bind(("", source_port))
        self.server, self.tag, self.begun = (address, port), 0, 0.0

    def request(self, tag, size):
        is_first, self.tag, self.begun = not self.tag, tag, time.monotonic()
        if is_first and (code := self.socket.connect_ex(self.server)) not in (0, errno.EINPROGRESS):
            self.fail(OSError(code, "connect"))
        else:
            writers[self.socket] = lambda: self.send(str(tag).ljust(size - 1).encode() + b"\n")

    def send(self, message):
        try:
            self.socket.send(message)
        except OSError as error:
            self.fail(error)
        else:
            read_lines(self.socket, self.take_reply, self.fail)

    def take_reply(self, line):
        with contextlib.suppress(OSError):  # with a delayed ACK, the connection would not be idle
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
        events.append(["answered", tag_of(line), time.monotonic() - self.begun])

    def fail(self, error):
        events.append(["failed", self.tag, errno.errorcode[error.errno]])


def accept():
    def echo(line):
        events.append(["arrived", tag_of(line), 0])
        connection.send(line)

    with contextlib.suppress(OSError):  # it was reset in the queue
        connection, _ = listener.accept()
        read_lines(connection, echo, lambda _: close(connection))


def echo_datagram():
    with contextlib.suppress(BlockingIOError):
        line, sender = datagrams.recvfrom(65536)
        events.append(["arrived", tag_of(line), 0])
        datagrams.sendto(line, sender)


def count_addresses(name):
    try:
        return len(socket.getaddrinfo(name + ".", 0, socket.AF_INET, socket.SOCK_STREAM))
    except socket.gaierror:
        return 0


def obey():
    """Take a list of requests, or of names to resolve. An empty one closes all connections."""
    line = sys.stdin.readline()
    if not line:
        sys.exit()
    requests = json.loads(line)
    for request in requests:
        if isinstance(request, str):
            events.append(["resolved", request, count_addresses(request)])
            continue
        number, target, tag, size = request
        if number not in clients:
            clients[number] = Client(*target)
        clients[number].request(tag, size)
    if not requests:
        while clients:
            close(clients.popitem()[1].socket)
        for connection in list(readers)[3:]:
            close(connection)
    events.append(["ready", 0, 0])


listener = socket.create_server(("", int(sys.argv[1])))
datagrams = socket.socket(type=socket.SOCK_DGRAM)
datagrams.bind(("", int(sys.argv[1])))
listener.setblocking(False)
datagrams.setblocking(False)
readers.update({0: obey, listener: accept, datagrams: echo_datagram})
while True:
    if events:
        os.write(1, "".join(json.dumps(event) + "\n" for event in events).encode())
        events.clear()
    readable, writable, _ = select.select(list(readers), list(writers), [])
    for ready in writable:
        writers.pop(ready)()
    for ready in readable:
        if ready in readers:
            readers[ready]()
