"""Makes msgspec safe to use from several threads.

At the first use of a class, msgspec attaches an empty table of field types to it, and then fills the table.
That runs Python code, so another thread can find the unfinished table, and crash the process. The two threads
need only share a nested class. So every type passes through ``prepared`` on its way to msgspec:

    msgspec.json.decode(data, type=prepared(Cluster))
"""

import os
import threading

import msgspec

_finished: set[object] = set()
_lock = threading.RLock()
# A child must inherit neither an unfinished table nor the lock of a thread that it does not have.
os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_lock.release)


def prepared[Kind](kind: Kind) -> Kind:
    """Return the type ``kind``, once msgspec has analysed it and all types within it."""
    if kind not in _finished:
        with _lock:
            msgspec.msgpack.Decoder(kind)  # JSON and msgspec.convert use the same tables
            _finished.add(kind)
    return kind
