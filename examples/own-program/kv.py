"""A key-value store with three members. Each sends new values to the others.

python kv.py serve                  run a member
python kv.py get HOST KEY           read a value from a member
python kv.py set HOST KEY VALUE     write a value
"""

import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

MEMBERS = ("kv-1", "kv-2", "kv-3")
PORT, TIMEOUT_S = 8000, 1
values = {}
others = ThreadPoolExecutor()


def ask(host, path, value=None):
    """Send a GET request or, with a value, a PUT request."""
    method, data = ("GET", None) if value is None else ("PUT", value.encode())
    request = urllib.request.Request(f"http://{host}:{PORT}/{path}", data, method=method)
    with urllib.request.urlopen(request, timeout=TIMEOUT_S) as answer:
        return answer.read().decode()


def copy(host, key, value):
    """Tell another member a value. If it does not answer, it never learns the value."""
    try:
        ask(host, f"copy/{key}", value)
    except OSError as error:
        print(f"{host} does not know {key}={value}: {error}", flush=True)


class Member(BaseHTTPRequestHandler):
    """Answers one request."""

    def do_GET(self):
        self.answer(values.get(self.path.strip("/"), "nothing"))

    def do_PUT(self):
        value = self.rfile.read(int(self.headers["Content-Length"])).decode()
        copied, _, key = self.path.strip("/").rpartition("/")
        values[key] = value
        if not copied:
            for host in MEMBERS:
                others.submit(copy, host, key, value)
        self.answer("stored")

    def answer(self, text):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        """Print no line for each request."""


if sys.argv[1] == "serve":
    ThreadingHTTPServer(("", PORT), Member).serve_forever()
else:
    print(ask(*sys.argv[2:]))
