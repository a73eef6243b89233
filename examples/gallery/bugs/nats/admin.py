"""Does what an administrator does with the stream of the workload: `create`, `update` or `info`."""

import json
import os
import socket
import sys
import time

STREAM = "shoal_set_1"

while (connection := socket.socket()).connect_ex(("127.0.0.1", 4222)):
    time.sleep(0.1)
server, inbox = connection.makefile("rb"), f"_INBOX.{os.urandom(8).hex()}"
connection.sendall(f'CONNECT {{"verbose": false}}\r\nSUB {inbox} 1\r\n'.encode())

for verb in sys.argv[1:]:
    settings = {"name": STREAM, "subjects": [f"{STREAM}.*"], "description": str(time.time())}
    body = "" if verb == "info" else json.dumps(settings)
    subject = f"$JS.API.STREAM.{verb.upper()}.{STREAM}"
    connection.sendall(f"PUB {subject} {inbox} {len(body)}\r\n{body}\r\n".encode())
    while not next(server).startswith(b"MSG"):
        pass
    if error := json.loads(next(server)).get("error"):
        sys.exit(f"{verb}: {error}")
    print(f"{verb}: OK")
