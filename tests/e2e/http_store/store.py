"""A replicated key-value store with the API of a course's assignment: `store.py BEHAVIOUR NAME PEER...`.

Each replica pushes its whole state to the others, and keeps it in a file. A token is a vector clock.
"""

import contextlib
import json
import os
import sys
import threading
import time
import urllib.error
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

BEHAVIOUR, NAME, *REPLICAS = sys.argv[1:]
PRIMARY, PORT, TOKEN = REPLICAS[0], 8090, "causal-metadata"
FILE = Path(f"/tmp/{NAME}.json")
lock = threading.Lock()
state = json.loads(FILE.read_text()) if FILE.exists() else {"clock": {}, "data": {}}
changed = {peer: threading.Event() for peer in REPLICAS if peer != NAME}


def call(host, method, path, body):
    request = urllib.request.Request(f"http://{host}:{PORT}{path}", json.dumps(body).encode(), method=method)
    try:
        with urllib.request.urlopen(request, timeout=1) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


def save():
    FILE.with_suffix(".new").write_text(json.dumps(state))
    os.replace(FILE.with_suffix(".new"), FILE)


def push(peer):
    while True:
        changed[peer].wait(1)
        changed[peer].clear()
        with lock:
            snapshot = json.loads(json.dumps(state))
        with contextlib.suppress(OSError, ValueError):
            call(peer, "POST", "/state", snapshot)
        time.sleep(0.1)


def merge(other):
    for key, entry in other["data"].items():
        own = state["data"].get(key)
        if own is not None and BEHAVIOUR == "keeps-its-own":  # if the two are concurrent
            wins = has_seen(entry[2], own[2])
        else:
            wins = own is None or entry > own
        if wins:
            state["data"][key] = entry
    for name, count in other["clock"].items():
        state["clock"][name] = max(count, state["clock"].get(name, 0))
    save()


def has_seen(clock, token):
    return all(clock.get(name, 0) >= count for name, count in token.items())


def serve(method, key, body):
    token, clock = body.get(TOKEN) or {}, state["clock"]
    if BEHAVIOUR != "ignores-tokens" and not has_seen(clock, token):
        return 503, {"error": "Causal dependencies not satisfied; try again later"}
    if method == "PUT":
        clock[NAME] = clock.get(NAME, 0) + 1
        state["data"][key] = [sum(clock.values()), NAME, dict(clock), body["value"]]
        save()
        for event in changed.values():
            event.set()
        return 201, {"result": "created", TOKEN: dict(clock)}
    if key not in state["data"]:
        return 404, {"error": "Key does not exist"}
    return 200, {
        "value": state["data"][key][-1],
        TOKEN: token if BEHAVIOUR == "forgets-reads" else dict(clock),
    }


class Handler(BaseHTTPRequestHandler):
    def handle_request(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        is_for_primary = BEHAVIOUR in ("forwards", "redirects") or (
            BEHAVIOUR == "reads-backups" and self.command == "PUT"
        )
        if self.path == "/state":
            with lock:
                merge(body)
            self.answer(200, {})
        elif not is_for_primary or NAME == PRIMARY:
            with lock:
                reply = serve(self.command, self.path.rpartition("/")[2], body)
            self.answer(*reply)
        elif BEHAVIOUR == "redirects":
            self.answer(307, {}, f"http://{PRIMARY}:{PORT}{self.path}")
        else:
            try:
                self.answer(*call(PRIMARY, self.command, self.path, body))
            except (OSError, ValueError):
                self.answer(503, {"error": "the primary does not answer"})

    do_GET = do_PUT = do_POST = handle_request  # noqa: N815 - http.server looks for these names

    def answer(self, status, body, location=None):
        with contextlib.suppress(OSError):
            self.send_response(status)
            if location:
                self.send_header("Location", location)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_):
        pass


for other in changed:
    threading.Thread(target=push, args=(other,), daemon=True).start()
ThreadingHTTPServer(("", PORT), Handler).serve_forever()
