"""A client of Redis that stays alive. It answers each line `add VALUE` or `read` with one line."""

import socket
import sys
import time

while (connection := socket.socket()).connect_ex(("127.0.0.1", 6379)):
    time.sleep(0.1)
server = connection.makefile("rwb")


def ask(command: str) -> str:
    """Send a command, and return the first line of its reply. After an error, the program ends."""
    connection.sendall(f"{command}\r\n".encode())
    reply = next(server).decode().strip()
    if reply.startswith("-"):
        sys.exit(reply)
    return reply[1:]


for request in sys.argv[1:] or sys.stdin:
    match request.split():
        case ["add", value]:
            # In one packet, so that no other client reads the value before it is saved.
            ask(f"sadd s {value}\r\nsave")
            print(next(server).decode().strip("+\r\n"), flush=True)
        case ["read"]:
            lines = [next(server) for _ in range(2 * int(ask("smembers s")))]
            print(*map(int, lines[1::2]), flush=True)
