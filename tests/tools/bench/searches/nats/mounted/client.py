"""Keeps registers in a stream of NATS. It takes "create", "write KEY VALUE" and "read KEY"."""

import base64
import json
import os
import socket
import sys

STREAM = {"name": "s", "subjects": ["k.*"], "num_replicas": 3, "max_msgs_per_subject": 1}
NO_MESSAGE = 10037

link = socket.create_connection(("127.0.0.1", 4222))
lines, inbox = link.makefile("rb"), f"_INBOX.{os.urandom(8).hex()}"
link.sendall(f'CONNECT {{"verbose": false}}\r\nSUB {inbox} 1\r\n'.encode())


def ask(subject: str, body: str) -> dict:
    link.sendall(f"PUB {subject} {inbox} {len(body)}\r\n{body}\r\n".encode())
    while not (line := next(lines)).startswith(b"MSG"):
        if line.startswith(b"PING"):
            link.sendall(b"PONG\r\n")
    return json.loads(next(lines))


def read(key: str) -> str:
    """Ask the stream's leader for the last message of a key."""
    reply = ask("$JS.API.STREAM.MSG.GET.s", json.dumps({"last_by_subj": f"k.{key}"}))
    if "error" not in reply:
        return base64.b64decode(reply["message"]["data"]).decode()
    return "" if reply["error"]["err_code"] == NO_MESSAGE else f"error: {reply['error']}"


for statement in sys.argv[1:] or sys.stdin:
    match statement.split():
        case ["create"]:
            sys.exit("error" in ask("$JS.API.STREAM.CREATE.s", json.dumps(STREAM)))
        case ["write", key, value]:
            error = ask(f"k.{key}", value).get("error")
            print(f"error: {error}" if error else "OK", flush=True)
        case ["read", key]:
            print(read(key), flush=True)
