"""The fork server's entry point: python -S -s start.py SOCKET FOLDER jails|plain MODULE ...

It runs in the user's Python, where Shoal may not be installed. So it registers Shoal's directory as the
package `_shoal`, to import engines/simulator/shim/ and system/linux/ from it.
"""

from __future__ import annotations

import os
import sys

ADDR_NO_RANDOMIZE = 0x0040000
"""ADDR_NO_RANDOMIZE of personality(2)."""
REEXECUTED = "SHOAL_SHIM_BEGUN_AGAIN"


def _disable_aslr() -> None:
    """Re-execute this process with address randomization (ASLR) off, so that memory addresses repeat.

    The iteration order of a set of objects depends on their addresses. The exec is needed even if ASLR cannot
    be turned off: it unloads threading, which ctypes imports from Python 3.14 on, and which must not be
    loaded before the shim.
    """
    if os.environ.pop(REEXECUTED, ""):
        return
    import ctypes

    _write_bytecode()
    os.environ[REEXECUTED] = "1"
    ctypes.CDLL(None).personality(ADDR_NO_RANDOMIZE)
    os.execv(sys.executable, [sys.executable, "-S", "-s", *sys.argv])  # noqa: S606 - it is this very program


def _write_bytecode() -> None:
    """Compile the shim's modules into their __pycache__ directories, where those are writable.

    The re-executed process then only loads bytecode, even on the first run. Compiling in that process would
    change the memory addresses of its objects.
    """
    from importlib.machinery import SourceFileLoader

    sys.dont_write_bytecode = False
    for top in (sys.path[0], os.path.normpath(f"{sys.path[0]}/../../../system/linux")):
        for folder, _, names in os.walk(top):
            if not os.access(folder, os.W_OK):
                continue
            for name in names:
                if name.endswith(".py"):
                    SourceFileLoader(name, os.path.join(folder, name)).get_code(name)


if __name__ == "__main__":
    _disable_aslr()
    package = type(sys)("_shoal")
    package.__path__ = [os.path.normpath(f"{sys.path.pop(0)}/../../..")]
    sys.modules["_shoal"] = package
    import _shoal.engines.simulator.shim.fork_server  # type: ignore[import-not-found]

    _shoal.engines.simulator.shim.fork_server.run_from_command_line()
