"""Passes each line of its input to the store, and prints the reply."""

import socket
import sys

server = socket.create_connection(("127.0.0.1", 7000)).makefile("rw")
for line in sys.stdin:
    print(line, end="", file=server, flush=True)
    print(next(server), end="", flush=True)
