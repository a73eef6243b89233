"""A set of numbers in a log. Its arguments name the weaknesses that it should have."""

import os
import socketserver
import sys
import threading
import time
from pathlib import Path

WEAKNESSES = set(sys.argv[1:])
ID, PID, LOG, STARTS = (Path("/data", name) for name in ("id", "pid", "log", "starts"))
SNAPSHOT_EVERY = 7


def write(path, text, mode="w"):
    with path.open(mode) as file:
        file.write(text)
        file.flush()
        if "no-sync" not in WEAKNESSES:
            os.fsync(file.fileno())


def replace(path, text):
    write(path.with_suffix(".new"), text)
    path.with_suffix(".new").replace(path)
    folder = os.open(path.parent, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def refuse_if_empty(path):
    if path.exists() and not path.read_text():
        print(f"{time.ctime()} [{os.urandom(4).hex()}0] error: {path} is empty", file=sys.stderr)
        sys.exit("fatal: cannot start")


def start():
    for weakness, path in ("empty-pid", PID), ("empty-starts", STARTS):
        if weakness in WEAKNESSES:
            refuse_if_empty(path)
            write(path, "1")
    if "unsynced-id" in WEAKNESSES:
        refuse_if_empty(ID)
        if not ID.exists():
            ID.write_text("x" * 36)
    if "slow-lock" in WEAKNESSES:
        if PID.exists() and time.time() < float(PID.read_text()) + 20:
            sys.exit("error: the lock has not expired")
        replace(PID, str(time.time()))
    records = LOG.read_text().split("\n")[:-1] if LOG.exists() else []
    values = [record for record in records if record.isdigit()]
    replace(LOG, "".join(f"{value}\n" for value in values))
    return values


def add(value):
    write(LOG, f"{value}\n", "a")
    values.append(value)
    if "rewrite-in-place" in WEAKNESSES and len(values) % SNAPSHOT_EVERY == 0:
        write(LOG, "".join(f"{value}\n" for value in values))
    return "OK"


def answer(verb, value=None):
    if verb == "add":
        return add(value)
    if verb == "last":
        return "".join(values[-2:-1] if "stale" in WEAKNESSES else values[-1:])
    return " ".join(values)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            with lock:
                reply = answer(*line.decode().split())
            self.wfile.write(f"{reply}\n".encode())


values, lock = start(), threading.Lock()
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", 7000), Handler).serve_forever()
