"""A value that is there as long as a majority of its members is (Attiya, Bar-Noy and Dolev, 1995).

python register.py ME OTHER ...

Versions are [number, value]. A write finds the newest one in a majority, and gives a newer one to a majority.
A read gives what it has found to a majority, too, so that later reads find nothing older.
"""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor, as_completed

from durable import load, save
from requests_as_lines import result, serve

TIMEOUT_S = 1.5
members = sys.argv[1:]
others = ThreadPoolExecutor(30)
lock = threading.Lock()
newest = load("/register", [0, ""])


def keep(version):
    """Remember a version if it is newer. It is in the file before anybody hears of it."""
    global newest
    with lock:
        if version > newest:
            save("/register", version)
            newest = version


def majority(function, version=None):
    """Ask all members; return the answers of the first majority. Raises TimeoutError."""
    answers = []
    questions = [others.submit(result, name, function, "", version, TIMEOUT_S) for name in members]
    for asked in as_completed(questions):
        if asked.exception() is None:
            answers.append(asked.result())
        if len(answers) > len(members) / 2:
            return answers
    raise TimeoutError("no majority")


def write(_, value):
    """Write a value."""
    number, _ = max(majority("newest"))
    majority("keep", [number + 1, value])


def read(*_):
    """Return the value."""
    version = max(majority("newest"))
    majority("keep", version)
    return version[1]


serve(
    {
        "write": write,
        "read": read,
        "newest": lambda *_: newest,
        "keep": lambda _, version: keep(version),
        "state": read,
    }
)
