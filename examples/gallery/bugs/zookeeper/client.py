"""A client of ZooKeeper that stays alive. It answers each request, such as `add VALUE`, with one line."""

import socket
import sys
import time
from struct import pack, unpack_from

while (connection := socket.socket()).connect_ex(("127.0.0.1", 2181)):
    time.sleep(0.1)
server = connection.makefile("rwb")

CREATE, GET_DATA, SET_DATA, GET_CHILDREN, SYNC, ALL_PERMISSIONS = 1, 4, 5, 8, 9, 31


def sized(data: bytes) -> bytes:
    """Return data behind their length, as strings and messages are sent."""
    return pack("!i", len(data)) + data


def exchange(message: bytes) -> bytes:
    """Send a message, and return the next one."""
    connection.sendall(sized(message))
    return server.read(*unpack_from("!i", server.read(4)))


def ask(operation: int, path: str, rest: bytes) -> bytes:
    """Send a request, and return the body of its response. After an error, the program ends."""
    response = exchange(pack("!ii", 1, operation) + sized(path.encode()) + rest)
    if error := unpack_from("!12xi", response)[0]:
        sys.exit(f"error {error}")
    return response[16:]


connection.settimeout(1)  # a server that is still starting never answers
exchange(pack("!iqiq", 0, 0, 60_000, 0) + sized(bytes(16)) + b"\0")  # a new session, with its timeout in ms
connection.settimeout(None)
for request in sys.argv[1:] or sys.stdin:
    match request.split():
        case ["add", value]:
            acl = pack("!ii", 1, ALL_PERMISSIONS) + sized(b"world") + sized(b"anyone")
            ask(CREATE, f"/{value}", sized(b"") + acl + pack("!i", 0))
            print("OK", flush=True)
        case ["set", value]:
            ask(SET_DATA, "/", sized(value.encode()) + pack("!i", -1))
            print("OK", flush=True)
        case ["get"]:
            ask(SYNC, "/", b"")
            data = ask(GET_DATA, "/", b"\0")
            print(data[4 : 4 + unpack_from("!i", data)[0]].decode(), flush=True)
        case ["read"]:
            ask(SET_DATA, "/", sized(b"") + pack("!i", -1))  # only a read after a write is linearizable
            children, names, at = ask(GET_CHILDREN, "/", b"\0"), [], 4
            while at < len(children):
                (length,) = unpack_from("!i", children, at)
                at += 4 + length
                names.append(children[at - length : at].decode())
            print(*filter(str.isdigit, names), flush=True)
