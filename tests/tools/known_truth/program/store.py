"""A small store with switches: right or wrong in a known way, with several styles of output.

    python store.py serve MODEL MISTAKE
    python store.py ask STYLE SERVER FUNCTION [ARGUMENT ...]

stubs.py runs the same functions on virtual time.
"""

import json
import os
import pickle
import socket
import sys
import time
from pathlib import Path

PORT = 7000
INVENTED = 999_999
MISTAKE_AT = 3
"""The store does its mistake with this request of its kind, and again with each multiple of it."""
READS = ("read", "dequeue")
PATTERNS = {
    "redis": {"failed": "^READONLY"},
    "psql": {"failed": "read-only"},
    "status": {"ok": "^200$", "failed": "^409$", "values": r"v(\d+)"},
    "json": {"ok": '"ok": true', "failed": '"refused"', "values": r'"id": (\d+)'},
}
"""What a user would write into the scenario for each style."""


def right(model, state, function, *arguments):
    """Return the next state of a right store, and its reply: "ok", "no", or a list of values."""
    if model == "list-append":
        values = [value for key, value in state if key == arguments[0]]
        return (state, values) if function == "read" else ((*state, (arguments[0], int(arguments[1]))), "ok")
    if function == "read":
        return state, [len(state)] if model == "counter" else [*state]
    if function == "dequeue":
        return state[1:], [*state[:1]]
    if function in ("add", "enqueue", "append"):
        return (*state, int(arguments[0]) if arguments else 1), "ok"
    if function == "write":
        return (int(arguments[0]),), "ok"
    if function == "cas":
        return ((int(arguments[1]),), "ok") if state == (int(arguments[0]),) else (state, "no")
    old, new = ((), arguments) if function == "acquire" else (arguments, ())
    return (new, "ok") if state == old else (state, "no")


class Store:
    """Answers requests, and does the mistake that it is told to."""

    def __init__(self, model, mistake):
        self.model, self.mistake = model, mistake
        self.state, self.earlier = (), []
        self.counts = {True: 0, False: 0}

    def start(self):
        if self.mistake == "forgets":
            self.state = ()

    def handle(self, function, *arguments):
        is_read = function in READS
        self.counts[is_read] += 1
        mistake = self.mistake if self.counts[is_read] % MISTAKE_AT == 0 else ""
        before = self.state
        self.state, reply = right(self.model, before, function, *arguments)
        if is_read and mistake == "stale":
            return right(self.model, (self.earlier[-2:] or [()])[0], function, *arguments)[1]
        if is_read or reply == "no":
            return reply
        self.earlier.append(before)
        if mistake == "loses":
            self.state = before
        elif mistake == "doubles":
            self.state = right(self.model, self.state, function, *arguments)[0]
        elif mistake == "reorders":
            self.state = self.state[::-1]
        elif mistake == "invents":
            key = arguments[:1] if self.model == "list-append" else ()
            self.state = right(self.model, self.state, function.replace("cas", "write"), *key, INVENTED)[0]
        elif mistake == "refuses":  # which is right
            self.state = before
        return "refused" if mistake in ("refuses", "resurrects") else reply


def printed(style, reply):
    """Return the exit code of the client, and its output as pieces of (file descriptor, text)."""
    values = reply if isinstance(reply, list) else []
    word = "values" if isinstance(reply, list) else reply
    lines = "".join(f"{value}\n" for value in values) or "\n"
    if style == "redis":
        words = {"ok": "OK\n", "no": "0\n", "refused": "READONLY no\n", "error": "ERR no connection\n"}
        return 0, [(1, words.get(word, lines))]
    if style == "psql":
        if word in ("refused", "error"):
            return 1, [(2, "ERROR:  read-only transaction\n" if word == "refused" else "FATAL:  closed\n")]
        text = {"ok": "UPDATE 1\r\n", "no": "UPDATE 0\r\n"}.get(word, lines)
        return 0, [
            (1, text[:1]),
            (2, "connected to server 15\n" if word == "ok" or any(values) else ""),
            (1, text[1:]),
        ]
    if style == "status":
        status = {"no": 409, "refused": 409, "error": 503}.get(word, 200)
        return 0, [(1, "".join(f"v{value}\n" for value in values) + f"{status}")]
    body = {"error": "timeout"} if word == "error" else {"status": "refused"}
    if word in ("ok", "values"):
        body = {"ok": True, "rows": [{"id": value} for value in values]}
    text = json.dumps(body)
    return 0, [(1, text[:-4]), (2, 'fetching after "id": 1\n' if values else ""), (1, f"{text[-4:]}\n")]


def serve(model, mistake):
    file = Path("/store.pickle")
    store = pickle.loads(file.read_bytes()) if file.exists() else Store(model, mistake)
    store.start()
    with socket.socket(type=socket.SOCK_DGRAM) as port:
        port.bind(("", PORT))
        while True:
            request, client = port.recvfrom(1000)
            reply = store.handle(*json.loads(request))
            Path("/store.new").write_bytes(pickle.dumps(store))
            Path("/store.new").replace(file)
            port.sendto(json.dumps(reply).encode(), client)


def ask(style, server, *request):
    with socket.socket(type=socket.SOCK_DGRAM) as port:
        port.settimeout(3)
        try:
            port.connect((server, PORT))
            port.send(json.dumps(request).encode())
            reply = json.loads(port.recv(60_000))
        except OSError:
            reply = "error"
    code, pieces = printed(style, reply)
    for descriptor, text in pieces:
        os.write(descriptor, text.encode())
        time.sleep(0.01)
    return code


if __name__ == "__main__":
    sys.exit({"serve": serve, "ask": ask}[sys.argv[1]](*sys.argv[2:]))
