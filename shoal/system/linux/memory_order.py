"""Orders the accesses to memory that is shared with the kernel or with another process.

x86-64 lets only a load overtake a store, which is harmless when a flag hands data over. ARM reorders all
accesses, so it needs a barrier after such a flag is read, and before it is written.
"""

import ctypes
import functools
import platform
from collections.abc import Callable

Barrier = Callable[[], None]


def memory_barrier() -> Barrier | None:
    """Return a function that no load or store can move across, or None on x86-64, which needs none."""
    return None if platform.machine() == "x86_64" else _spin_lock_barrier()


@functools.cache
def _spin_lock_barrier() -> Barrier:
    # Neither Python nor the C library exports a fence. But an unlock is a store-release, a lock is a
    # load-acquire, and ARMv8 keeps these two in order. A mutex would not do: glibc skips its atomic
    # instructions in a process with one thread.
    libc, word = ctypes.PyDLL(None), ctypes.byref(ctypes.c_int())
    unlock, try_lock = libc.pthread_spin_unlock, libc.pthread_spin_trylock
    libc.pthread_spin_init(word, 0)
    try_lock(word)

    def barrier() -> None:
        unlock(word)
        try_lock(word)

    return barrier
