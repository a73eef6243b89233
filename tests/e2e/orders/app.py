"""`front` takes orders, and books them at `back`. HOW lists mistakes, and right habits that resemble them."""

import json
import os
import signal
import socket
import sys
import threading
import time
from contextlib import suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ROLE = sys.argv[1]
HOW = os.environ["HOW"].split(",") if ROLE == "front" else []
TIMEOUT = None if "no-timeout" in HOW else 3 if "patient" in HOW else 1
kept = HTTPConnection("back", 8000, timeout=TIMEOUT)
is_wedged = threading.Event()


failures = []


def ask(method, path, key=None):
    connection = kept if "pool" in HOW else HTTPConnection("back", 8000, timeout=TIMEOUT)
    try:
        connection.request(method, path, key)
        reply = connection.getresponse()
        body = reply.read()
    except (OSError, HTTPException) as error:
        connection.close()
        raise OSError(error) from None
    if reply.status != 200:
        raise OSError(reply.status)
    return json.loads(body)


def book(path, attempts, pause_s):
    for attempt in range(attempts):
        with suppress(OSError):
            return ask("POST", path, str(attempt if "new-key" in HOW else 0))
        time.sleep(pause_s)
    raise OSError("the order is not booked")


def front(method, path, _key):
    if is_wedged.is_set():
        raise OSError("wedged")
    if "breaker" in HOW:
        with suppress(OSError):
            ask("GET", "/statistics")
        if failures and time.monotonic() < failures[-1] + 7:
            raise OSError("the circuit is open")
    if method != "POST":
        return ask(method, path)
    try:
        book(path, 30 if "storm" in HOW else 1 if "once" in HOW else 2, 0)
    except OSError:
        failures.append(time.monotonic())
        if "outbox" in HOW:
            threading.Thread(target=book, args=(path, 20, 1)).start()
        elif "error-in-body" in HOW:
            return "sorry, try again later"
        elif "swallow" not in HOW:
            raise
    return "booked"


def back(method, path, key):
    name = path.rpartition("/")[2]
    if method == "POST":
        Path(f"/tmp/order-{name}.{key}").touch()
    bookings = list(Path("/tmp").glob(f"order-{name}.*"))
    if method == "DELETE":
        for booking in bookings:
            booking.unlink()
    return len(bookings)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        key = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        try:
            status, value = 200, (front if ROLE == "front" else back)(self.command, self.path, key)
        except OSError as error:
            status, value = 503, str(error)
            if "wedge" in HOW:
                is_wedged.set()
            if "exit" in HOW:
                os._exit(1)
        body = json.dumps(value).encode()
        with suppress(OSError):
            self.wfile.write(b"HTTP/1.1 %d .\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body))

    def do_POST(self):
        self.do_GET()

    def do_DELETE(self):
        self.do_GET()


if "connect-once" in HOW or "fail-fast" in HOW:
    time.sleep(1)
    try:
        socket.create_connection(("back", 8000), 1).close()
    except OSError:
        if "fail-fast" in HOW:
            raise
        is_wedged.set()
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
with ThreadingHTTPServer(("", 8000), Handler) as server:
    server.daemon_threads = ROLE == "back" or "no-drain" in HOW
    server.serve_forever()
