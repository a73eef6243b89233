"""A client of JetStream that stays alive. It answers each line `add VALUE` or `read` with one line."""

import json
import os
import socket
import sys
import time

while (connection := socket.socket()).connect_ex(("127.0.0.1", 4222)):
    time.sleep(0.1)
server = connection.makefile("rwb")

inbox = f"_INBOX.{os.urandom(8).hex()}"
connection.sendall(f'CONNECT {{"verbose": false}}\r\nSUB {inbox} 1\r\n'.encode())


def ask(subject: str, body: object) -> dict:
    """Send a request, and return its response. After an error, the program ends."""
    text = json.dumps(body)
    connection.sendall(f"PUB {subject} {inbox} {len(text)}\r\n{text}\r\n".encode())
    while not (line := next(server)).startswith(b"MSG"):
        if line.startswith(b"PING"):
            connection.sendall(b"PONG\r\n")
    response = json.loads(next(server))
    if "error" in response:
        sys.exit(f"error: {response['error']}")
    return response


for request in sys.argv[1:] or sys.stdin:
    match request.split():
        case ["create"]:
            ask("$JS.API.STREAM.CREATE.s", {"name": "s", "subjects": ["v.*"]})
        case ["configure"]:
            ask("$JS.API.STREAM.UPDATE.s", {"name": "s", "subjects": ["v.*"], "description": time.ctime()})
        case ["add", value]:
            ask(f"v.{value}", "x")
            print("OK", flush=True)
        case ["read"]:
            state = ask("$JS.API.STREAM.INFO.s", {"subjects_filter": "v.*"})["state"]
            print(*(subject[2:] for subject in state.get("subjects", ())), flush=True)
