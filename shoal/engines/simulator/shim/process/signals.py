"""Replaces signal handling, for `docker stop`, `docker kill`, timers, and signals that the program raises.

The simulation kills a program on an unhandled signal, so the shim reports which signals are handled.
"""

from __future__ import annotations

import _thread
import errno
import os
import signal
import sys
from collections.abc import Callable
from typing import Any

from ..link import simulation
from ..link.simulation import Clock, queue_syscall
from ..threads.scheduler import Threads, wait_for
from ..virtual_fds.descriptors import fd_table, os_error, raise_unsupported
from . import signal_sets

Handler = Any
IGNORED_BY_DEFAULT = (17, 18, 23, 28)
"""CHLD, CONT, URG, WINCH."""
_handlers: dict[int, Handler] = {}
_wakeup_fd = -1
_handled = 0
"""How many signals have been handled."""
_interval_s = 0.0


def _handler_of(signum: int) -> Handler:
    return _handlers.get(int(signum), signal.SIG_DFL)


def set_handler(signalnum: int, handler: Handler) -> Handler:
    """Replace signal.signal, and report to the simulation whether the signal is now handled."""
    signum = int(signalnum)
    if not 1 <= signum < signal.NSIG:
        raise ValueError("signal number out of range")
    if Threads.current is not Threads.main:
        raise ValueError("signal only works in main thread of the main interpreter")
    if not callable(handler) and handler not in (signal.SIG_DFL, signal.SIG_IGN):
        raise TypeError("signal handler must be signal.SIG_IGN, signal.SIG_DFL, or a callable object")
    if signum in (signal.SIGKILL, signal.SIGSTOP):
        raise os_error(errno.EINVAL)
    before, _handlers[signum] = _handler_of(signum), handler
    if simulation.connection >= 0:
        queue_syscall(f'["handles",{signum},{"false" if handler == signal.SIG_DFL else "true"}]')
    return before


def set_wakeup_fd(fd: int, *, warn_on_full_buffer: bool = True) -> int:
    """Replace signal.set_wakeup_fd. It works only with a socket or pipe that the shim emulates."""
    global _wakeup_fd
    before, _wakeup_fd = _wakeup_fd, fd
    return before


def run_pending_handlers() -> None:
    """Run the handlers of all signals that have arrived. Their exceptions propagate."""
    global _handled
    while simulation.signals:
        signum = simulation.signals.pop(0)
        if signum == signal.SIGALRM and _interval_s:
            Clock.alarm = Clock.now + _interval_s
        if signum in signal_sets.blocked:
            signal_sets.pending.append(signum)
            continue
        _handled += 1
        if (file := fd_table.get(_wakeup_fd)) is not None:
            file.write(bytes([signum]))
        handler = _handler_of(signum)
        if callable(handler):
            handler(signum, sys._getframe(1))
        elif handler == signal.SIG_DFL and signum not in IGNORED_BY_DEFAULT:
            _exit_by_signal(signum)


def _exit_by_signal(signum: int) -> None:
    """Exit at once with code 128 + ``signum``, as if killed by the signal."""
    simulation.exit_program(128 + signum)


def raise_signal(signum: int) -> None:
    """Replace signal.raise_signal.

    When called from the main thread, it runs the signal's handler immediately. When called from another
    thread, it queues the signal for the main thread.
    """
    if signum:
        simulation.signals.append(int(signum))
        if Threads.current is Threads.main:
            run_pending_handlers()


def interrupt_main(signum: int = signal.SIGINT) -> None:
    """Replace _thread.interrupt_main: raise the signal if it has a Python handler."""
    if not 1 <= signum < signal.NSIG:
        raise ValueError("signal number out of range")
    if callable(_handler_of(signum)):
        raise_signal(signum)


def kill(pid: int, signum: int) -> None:
    """Replace os.kill and os.killpg. The program is PID 1 of its container, and can signal only itself."""
    if pid not in (0, 1, -1):
        raise os_error(errno.ESRCH)
    if signum in (signal.SIGKILL, signal.SIGSTOP):
        _exit_by_signal(signum)
    raise_signal(signum)


def setitimer(which: int, seconds: float, interval: float = 0.0) -> tuple[float, float]:
    """Replace signal.setitimer, on virtual time. Only ITIMER_REAL is supported."""
    global _interval_s
    if which not in (signal.ITIMER_REAL, signal.ITIMER_VIRTUAL, signal.ITIMER_PROF):
        raise signal.ItimerError(errno.EINVAL, os.strerror(errno.EINVAL))
    if which != signal.ITIMER_REAL:
        raise_unsupported("CPU-time timers are not supported: use ITIMER_REAL")
    before = getitimer(which)
    _interval_s = interval
    Clock.alarm = Clock.now + seconds if seconds else None
    return before


def getitimer(which: int) -> tuple[float, float]:
    """Replace signal.getitimer: return the remaining virtual seconds and the interval."""
    return (0.0 if Clock.alarm is None else max(0.0, Clock.alarm - Clock.now)), _interval_s


def alarm(seconds: int) -> int:
    """Replace signal.alarm, on virtual time."""
    left, _ = setitimer(signal.ITIMER_REAL, seconds)
    return max(1, round(left)) if left else 0


def pause() -> None:
    """Replace signal.pause: block this thread until a signal has been handled."""
    seen = _handled
    wait_for(None, lambda: _handled > seen)


def install() -> None:
    """Patch the signal module, os.kill and _thread.interrupt_main."""
    replaced: dict[str, Callable[..., Any]] = {
        "signal": set_handler,
        "getsignal": _handler_of,
        "set_wakeup_fd": set_wakeup_fd,
        "siginterrupt": lambda signalnum, flag: None,
        "raise_signal": raise_signal,
        "pthread_kill": lambda thread_id, signalnum: raise_signal(signalnum),
        "setitimer": setitimer,
        "getitimer": getitimer,
        "alarm": alarm,
        "pause": pause,
    }
    signal_sets.install()
    _thread.interrupt_main = interrupt_main
    for name, function in replaced.items():
        setattr(signal, name, function)
    _handlers[signal.SIGINT] = signal.default_int_handler
    os.kill = os.killpg = kill
    Threads.handle_signals = run_pending_handlers


def report_default_sigint_handler() -> None:
    """Report to the simulation that SIGINT is handled, as it is by default in Python."""
    queue_syscall(f'["handles",{int(signal.SIGINT)},true]')
