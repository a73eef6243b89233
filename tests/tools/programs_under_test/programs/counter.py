"""One member counts, and the others pass requests on to it. They try again if no answer comes.

python counter.py ME OTHER ...
"""

import sys
import threading
import uuid

from requests_as_lines import result, serve

TRIES = 4
keeper = min(sys.argv[1:])
lock = threading.Lock()
sums = {}
"""The answer to each request that has been counted. One that comes again gets the same answer."""


def count(_, identity):
    """Count a request once."""
    with lock:
        return sums.setdefault(identity, len(sums) + 1)


def add(*_):
    """Let the keeper count one more, and return the sum."""
    identity = str(uuid.uuid4())
    for _ in range(TRIES):
        try:
            return result(keeper, "count", "", identity)
        except TimeoutError:
            continue
    raise TimeoutError("the keeper does not answer")


serve({"add": add, "count": count, "sum": lambda *_: len(sums), "state": lambda *_: result(keeper, "sum")})
