"""Replaces the functions that block signals, and those that wait for them."""

from __future__ import annotations

import errno
import os
import signal
from collections.abc import Callable, Iterable
from typing import Any

from ..link import simulation
from ..link.simulation import Clock, queue_syscall
from ..threads.scheduler import wait_for

blocked: set[int] = set()
"""Signals whose handlers are not called now."""
pending: list[int] = []
"""Signals that arrived while blocked."""


def _validate_signals(signals: Iterable[int]) -> set[int]:
    """Validate signal numbers, and return them as a set. Raises TypeError, ValueError."""
    signums = {int(signum) for signum in signals}
    for signum in signums:
        if not 1 <= signum < signal.NSIG:
            raise ValueError(f"signal number {signum} out of range [1; {signal.NSIG - 1}]")
    return signums


def _as_signal_enums(signums: Iterable[int]) -> set[Any]:
    known = {int(member): member for member in signal.Signals}
    return {known.get(signum, signum) for signum in signums}


def _block_signals(signums: set[int]) -> None:
    for signum in signums - blocked - {signal.SIGKILL, signal.SIGSTOP}:
        blocked.add(signum)
        queue_syscall(f'["handles",{int(signum)},true]')


def pthread_sigmask(how: int, mask: Iterable[int]) -> set[Any]:
    """Replace signal.pthread_sigmask. All threads share one mask."""
    signums, before = _validate_signals(mask), _as_signal_enums(blocked)
    if how not in (signal.SIG_BLOCK, signal.SIG_UNBLOCK, signal.SIG_SETMASK):
        raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
    if how != signal.SIG_UNBLOCK:
        _block_signals(signums)
    freed = signums & blocked if how == signal.SIG_UNBLOCK else blocked - signums
    if how != signal.SIG_BLOCK and freed:
        blocked.difference_update(freed)
        for signum in freed:
            is_handled = signal.getsignal(signum) != signal.SIG_DFL
            queue_syscall(f'["handles",{int(signum)},{"true" if is_handled else "false"}]')
        arrived = [signum for signum in pending if signum in freed]
        pending[:] = [signum for signum in pending if signum not in freed]
        for signum in arrived:
            signal.raise_signal(signum)
    return before


def sigwait(sigset: Iterable[int]) -> Any:
    """Replace signal.sigwait, waiting on virtual time."""
    return _as_signal_enums([_wait_for_signal(_validate_signals(sigset), None) or 0]).pop()


def sigtimedwait(sigset: Iterable[int], timeout: float | None = None) -> Any:
    """Replace signal.sigwaitinfo and signal.sigtimedwait, waiting on virtual time."""
    if timeout is not None and timeout < 0:
        raise ValueError("timeout must be non-negative")
    signum = _wait_for_signal(_validate_signals(sigset), None if timeout is None else Clock.now + timeout)
    return None if signum is None else signal.struct_siginfo((signum, 0, 0, 1, 0, 0, 0))


def _wait_for_signal(wanted: set[int], until: float | None) -> int | None:
    """Wait for one of these signals, dequeue it and return it; None if the time ``until`` comes first."""

    def find_arrived_signal() -> int:
        return next((signum for signum in [*pending, *simulation.signals] if signum in wanted), 0)

    before = set(blocked)
    _block_signals(wanted)
    try:
        signum = int(find_arrived_signal() or wait_for(until, find_arrived_signal) or 0)
    finally:
        blocked.intersection_update(before)
    if not signum:
        return None
    if signum in pending:
        pending.remove(signum)
    else:
        simulation.signals.remove(signum)
    return signum


def install() -> None:
    """Patch the signal module's functions for masks and waiting."""
    replaced: dict[str, Callable[..., Any]] = {
        "pthread_sigmask": pthread_sigmask,
        "sigpending": lambda: _as_signal_enums(pending),
        "sigwait": sigwait,
        "sigwaitinfo": sigtimedwait,
        "sigtimedwait": sigtimedwait,
    }
    for name, function in replaced.items():
        setattr(signal, name, function)
