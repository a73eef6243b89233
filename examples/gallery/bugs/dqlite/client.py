"""A client of dqlite-demo that stays alive. It answers each line `write VALUE` or `read` with one line."""

import socket
import sys


def ask(method: str, body: str = "") -> str:
    """Send an HTTP request, and return the body of its response."""
    try:
        with socket.socket() as server:
            if server.connect_ex(("127.0.0.1", 8000)):
                return "down"
            server.sendall(f"{method} /k HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
            return (
                server.makefile("rb").read().partition(b"\r\n\r\n")[2].decode().strip() or "error: no reply"
            )
    except OSError as error:
        return f"error: {error}"


if sys.argv[1:]:
    sys.exit("no rows" not in ask("GET"))
for line in sys.stdin:
    words = line.split()
    reply = ask("PUT", words[1]) if words[0] == "write" else ask("GET")
    print("" if "no rows" in reply else reply, flush=True)
