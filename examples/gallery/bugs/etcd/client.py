"""A client of etcd that stays alive. It answers each line `add VALUE` or `read` with one line."""

import json
import socket
import sys
import time
from binascii import a2b_base64, b2a_base64

while (connection := socket.socket()).connect_ex(("127.0.0.1", 2379)):
    time.sleep(0.1)
server = connection.makefile("rwb")


def ask(verb: str, **fields: str) -> dict:
    """Send a request to the JSON gateway, and return its response. After an error, the program ends."""
    body = json.dumps({name: b2a_base64(text.encode()).decode().strip() for name, text in fields.items()})
    head = f"POST /v3/kv/{verb} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}"
    connection.sendall(f"{head}\r\n\r\n{body}".encode())
    status, data = next(server), b""
    headers = dict(line.lower().split(b": ", 1) for line in iter(server.readline, b"\r\n"))
    if b"content-length" in headers:
        data = server.read(int(headers[b"content-length"]))
    else:
        while chunk := server.read(int(next(server), 16) + 2)[:-2]:
            data += chunk
    if b" 200 " not in status:
        sys.exit(f"error: {data.decode()}")
    return json.loads(data)


for request in sys.argv[1:] or sys.stdin:
    match request.split():
        case ["add", value]:
            ask("put", key=f"s/{value}", value=value)
            print("OK", flush=True)
        case ["read"]:
            pairs = ask("range", key="s/", range_end="s0").get("kvs", ())
            print(*(a2b_base64(pair["value"]).decode() for pair in pairs), flush=True)
