"""Replaces the functions that block signals, and those that wait for them."""

from __future__ import annotations

import errno
import os
import signal
from collections.abc import Callable, Iterable
from typing import Any

from . import simulation
from .simulation import Clock, later
from .threads import wait_for

blocked: set[int] = set()
"""Signals whose handlers are not called now."""
pending: list[int] = []
"""Blocked signals that have come."""


def _checked(signals: Iterable[int]) -> set[int]:
    """Return the numbers of signals. Raises TypeError, ValueError."""
    numbers = {int(number) for number in signals}
    for number in numbers:
        if not 1 <= number < signal.NSIG:
            raise ValueError(f"signal number {number} out of range [1; {signal.NSIG - 1}]")
    return numbers


def _shown(numbers: Iterable[int]) -> set[Any]:
    known = {int(each): each for each in signal.Signals}
    return {known.get(number, number) for number in numbers}


def _block(numbers: set[int]) -> None:
    for number in numbers - blocked - {signal.SIGKILL, signal.SIGSTOP}:
        blocked.add(number)
        later(f'["handles",{int(number)},true]')


def change_mask(how: int, mask: Iterable[int]) -> set[Any]:
    """See signal.pthread_sigmask. All threads share one set."""
    numbers, before = _checked(mask), _shown(blocked)
    if how not in (signal.SIG_BLOCK, signal.SIG_UNBLOCK, signal.SIG_SETMASK):
        raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
    if how != signal.SIG_UNBLOCK:
        _block(numbers)
    freed = numbers & blocked if how == signal.SIG_UNBLOCK else blocked - numbers
    if how != signal.SIG_BLOCK and freed:
        blocked.difference_update(freed)
        for number in freed:
            is_handled = signal.getsignal(number) != signal.SIG_DFL
            later(f'["handles",{int(number)},{"true" if is_handled else "false"}]')
        arrived = [number for number in pending if number in freed]
        pending[:] = [number for number in pending if number not in freed]
        for number in arrived:
            signal.raise_signal(number)
    return before


def wait_for_signal(sigset: Iterable[int]) -> Any:
    """See signal.sigwait."""
    return _shown([_take(_checked(sigset), None) or 0]).pop()


def wait_for_details(sigset: Iterable[int], timeout: float | None = None) -> Any:
    """See signal.sigwaitinfo and signal.sigtimedwait."""
    if timeout is not None and timeout < 0:
        raise ValueError("timeout must be non-negative")
    number = _take(_checked(sigset), None if timeout is None else Clock.now + timeout)
    return None if number is None else signal.struct_siginfo((number, 0, 0, 1, 0, 0, 0))


def _take(wanted: set[int], until: float | None) -> int | None:
    """Wait for one of these signals, and take it; None if the time comes first."""

    def find() -> int:
        return next((number for number in [*pending, *simulation.signals] if number in wanted), 0)

    before = set(blocked)
    _block(wanted)
    try:
        number = int(find() or wait_for(until, find) or 0)
    finally:
        blocked.intersection_update(before)
    if not number:
        return None
    (pending if number in pending else simulation.signals).remove(number)
    return number


def install() -> None:
    """Replace the functions of signal."""
    replaced: dict[str, Callable[..., Any]] = {
        "pthread_sigmask": change_mask,
        "sigpending": lambda: _shown(pending),
        "sigwait": wait_for_signal,
        "sigwaitinfo": wait_for_details,
        "sigtimedwait": wait_for_details,
    }
    for name, function in replaced.items():
        setattr(signal, name, function)
