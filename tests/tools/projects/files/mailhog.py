#!/usr/bin/env python3
"""Stands for MailHog, which no package has: it takes mail on port 1025, and lists it on port 8025."""

import collections
import json
import signal
import socketserver
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

NEWEST: collections.deque[dict[str, object]] = collections.deque(maxlen=50)


class Session(socketserver.StreamRequestHandler):
    """One connection of SMTP."""

    def handle(self) -> None:
        sender, receivers = "", list[str]()
        self.wfile.write(b"220 mailhog.example ESMTP\r\n")
        for line in self.rfile:
            verb, address = line[:4].upper(), line.decode().partition("<")[2].partition(">")[0]
            if verb == b"QUIT":
                self.wfile.write(b"221 Bye\r\n")
                return
            if verb == b"MAIL":
                sender, receivers = address, []
            elif verb == b"RCPT":
                receivers.append(address)
            elif verb == b"DATA":
                self.wfile.write(b"354 End data with a dot\r\n")
                if (text := self.read_text()) is None:
                    return
                NEWEST.appendleft({"Raw": {"From": sender, "To": receivers, "Data": text}})
            self.wfile.write(b"250 Ok\r\n")

    def read_text(self) -> str | None:
        """Return the text of a mail; None if the connection ends before it."""
        lines: list[bytes] = []
        for line in self.rfile:
            if line == b".\r\n":
                return b"".join(lines).decode(errors="replace")
            lines.append(line.removeprefix(b"."))
        return None


class Listing(BaseHTTPRequestHandler):
    """Answers as /api/v2/messages does."""

    def do_GET(self) -> None:
        body = json.dumps({"count": len(NEWEST), "items": list(NEWEST)}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class MailServer(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    threading.Thread(target=ThreadingHTTPServer(("", 8025), Listing).serve_forever, daemon=True).start()
    MailServer(("", 1025), Session).serve_forever()
