"""A causally consistent store. Replicas send each other their whole state, and a token is a vector clock."""

import json
import os
import threading
import time
import urllib.request
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

NAME, PEERS = os.environ["NAME"], os.environ["PEERS"].split(",")
lock = threading.Lock()
clock = {}  # how many writes of each replica this replica has
entries = {}  # key: [stamp, value]


def serve(method, key, body):
    """Return the status and the body of the answer to a client."""
    token = body.get("token") or {}
    if any(count > clock.get(name, 0) for name, count in token.items()):
        return 503, {}
    if method == "PUT":
        clock[NAME] = clock.get(NAME, 0) + 1
        # A write has a larger sum than all writes on which it depends. The name orders the others.
        entries[key] = [[sum(clock.values()), NAME], body["value"]]
        return 200, {"token": clock}
    if key not in entries:
        return 404, {"token": clock}
    return 200, {"value": entries[key][1], "token": clock}


def merge(state):
    for name, count in state["clock"].items():
        clock[name] = max(count, clock.get(name, 0))
    for key, entry in state["entries"].items():
        if key not in entries or entry[0] > entries[key][0]:
            entries[key] = entry
    return 200, {}


def gossip(peer):
    while True:
        time.sleep(0.5)
        with lock:
            state = json.dumps({"clock": clock, "entries": entries}).encode()
        with suppress(OSError):
            urllib.request.urlopen(f"http://{peer}:8090/state", state, timeout=2).close()


class Handler(BaseHTTPRequestHandler):
    def answer(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        with lock:
            status, reply = merge(body) if self.path == "/state" else serve(self.command, self.path, body)
            data = json.dumps(reply).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_PUT = do_POST = answer  # noqa: N815 - as http.server names them


for peer in PEERS:
    threading.Thread(target=gossip, args=[peer], daemon=True).start()
ThreadingHTTPServer(("", 8090), Handler).serve_forever()
