"""Tells that a thread has failed that no threading.Thread looks after."""

from __future__ import annotations

import sys
import types


def report(function: object) -> None:
    """Tell that a thread has failed."""
    kind, error, trace = sys.exc_info()
    what = "Exception ignored in thread started by"
    if sys.unraisablehook is sys.__unraisablehook__:  # its argument's type cannot be made in Python
        import traceback

        print(f"{what}: {function!r}", file=sys.stderr)
        traceback.print_exception(kind, error, trace)
        return
    shown = {
        "exc_type": kind,
        "exc_value": error,
        "exc_traceback": trace,
        "err_msg": what,
        "object": function,
    }
    sys.unraisablehook(types.SimpleNamespace(**shown))
