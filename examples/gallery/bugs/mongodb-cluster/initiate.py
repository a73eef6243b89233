"""Forms the replica set, and makes W its default write concern. The build has no shell to do that."""

import os
import socket
import time
from struct import pack

OP_MSG = 2013
OK = b"\x01ok\0" + pack("<d", 1)


def bson(document: dict) -> bytes:
    """Encode a document of integers, strings, lists and documents."""
    fields = b""
    for name, value in document.items():
        match value:
            case int():
                kind, data = 0x10, pack("<i", value)
            case str():
                kind, data = 0x02, pack("<i", len(value) + 1) + value.encode() + b"\0"
            case list():
                kind, data = 0x04, bson(dict(enumerate(value)))
            case _:
                kind, data = 0x03, bson(value)
        fields += bytes([kind]) + f"{name}\0".encode() + data
    return pack("<i", len(fields) + 5) + fields + b"\0"


def succeeds(host: str, **command: object) -> bool:
    """Send a command to a member, and return whether it has succeeded."""
    body = bytes(5) + bson({**command, "$db": "admin"})
    try:
        with socket.create_connection((host, 27017)) as server:
            server.sendall(pack("<4i", 16 + len(body), 1, 0, OP_MSG) + body)
            return OK in server.recv(1 << 16)
    except OSError:
        return False


hosts, w = ["n1", "n2", "n3"], os.environ["W"]
members = [{"_id": number, "host": host} for number, host in enumerate(hosts)]
settings = {"electionTimeoutMillis": 3000, "heartbeatIntervalMillis": 1000}
concern = {"w": int(w) if w.isdigit() else w}
while not any(succeeds(host, setDefaultRWConcern=1, defaultWriteConcern=concern) for host in hosts):
    succeeds("n1", replSetInitiate={"_id": "rs", "members": members, "settings": settings})
    time.sleep(1)
