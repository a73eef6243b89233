"""Begins the fork server: python -S -s start.py SOCKET FOLDER jails|plain MODULE ...

It runs in the user's Python, where Shoal is unknown. So it gives Shoal's folder a name of its own, for shim/
and linux/.
"""

from __future__ import annotations

import os
import sys

NO_RANDOM_ADDRESSES = 0x0040000
"""ADDR_NO_RANDOMIZE of personality(2)."""
BEGUN_AGAIN = "SHOAL_SHIM_BEGUN_AGAIN"


def _fix_addresses() -> None:
    """Begin again with the same memory addresses in each run.

    The order of objects in a set follows from them.
    """
    if os.environ.pop(BEGUN_AGAIN, ""):
        return
    import ctypes

    os.environ[BEGUN_AGAIN] = "1"
    if ctypes.CDLL(None).personality(NO_RANDOM_ADDRESSES) >= 0:
        os.execv(sys.executable, [sys.executable, "-S", "-s", *sys.argv])  # noqa: S606 - it is this very program
    del os.environ[BEGUN_AGAIN]


if __name__ == "__main__":
    _fix_addresses()
    package = type(sys)("_shoal")
    package.__path__ = [os.path.dirname(os.path.dirname(sys.path.pop(0)))]
    sys.modules["_shoal"] = package
    import _shoal.simulator.shim.fork_server  # type: ignore[import-not-found]

    _shoal.simulator.shim.fork_server.begin()
