"""A store of notes, and a front end that reports success even if the store has not taken a note."""

import socket
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

notes = []


class Store(BaseHTTPRequestHandler):
    def answer(self, note):
        if note is not None:
            notes.append(note)
        return b"ok" if note else b"\n".join(notes[-3:])

    def do_GET(self, note=None):
        body = self.answer(note)
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        self.do_GET(self.rfile.read(int(self.headers["Content-Length"])))


class Web(Store):
    def answer(self, note):
        try:
            return urlopen("http://store:8000/notes", note, timeout=1).read()
        except OSError:
            if note is None:
                raise
            return b"ok"


class Server(ThreadingHTTPServer):
    address_family = socket.AF_INET6


Server(("::", 8000), {"store": Store, "web": Web}[sys.argv[1]]).serve_forever()
