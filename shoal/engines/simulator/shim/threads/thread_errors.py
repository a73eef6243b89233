"""Reports an uncaught exception in a raw _thread thread, which has no threading.Thread to do that."""

from __future__ import annotations

import sys
import types


def report_uncaught_exception(function: object) -> None:
    """Report the current exception of the thread that ran ``function``, as sys.unraisablehook does."""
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
