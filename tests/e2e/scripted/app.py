"""A store of notes, a front end for it, and their tests. The first argument chooses the part."""

import os
import socket
import sys
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

notes, has_given_up = [], threading.Event()


def store(note):
    notes.extend([note] if note else [])
    return b"\n".join(notes)


def web(note):
    if has_given_up.is_set():
        raise OSError
    try:
        return urlopen("http://store:8000/notes", note, timeout=1).read()
    except OSError as error:
        is_away = isinstance(getattr(error, "reason", None), ConnectionRefusedError | socket.gaierror)
        if is_away and os.environ.get("BUG") == "gives-up":
            has_given_up.set()
        if note and os.environ.get("BUG") == "hides-errors":
            return b"saved"
        raise


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        note = self.rfile.read(int(self.headers["Content-Length"])) if self.command == "POST" else None
        try:
            status, body = 200, {"store": store, "web": web}[sys.argv[1]](note)
        except OSError:
            status, body = 503, b""
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET  # noqa: N815 - the name is http.server's


if sys.argv[1] in ("store", "web"):
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
url, written = f"http://{sys.argv[2]}/notes", uuid.uuid4().hex.encode()
urlopen(url, written, timeout=3).read()
stored = urlopen(url, timeout=3).read().split()
assert stored == [written] if sys.argv[1] == "test-once" else written in stored
