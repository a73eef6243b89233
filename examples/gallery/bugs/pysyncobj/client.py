"""A client of member.py that stays alive. It answers each line `add VALUE` or `read` with one line."""

import socket
import sys
import time

while (connection := socket.socket()).connect_ex(("127.0.0.1", 7001)):
    time.sleep(0.1)
server = connection.makefile("rwb")

for request in sys.argv[1:] or sys.stdin:
    connection.sendall(f"{request.strip()}\n".encode())
    print(next(server).decode(), end="", flush=True)
