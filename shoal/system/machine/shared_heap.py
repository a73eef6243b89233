"""Prepares the heap of a process that forks many children, so that its pages stay shared with them.

A child gets its own copy of each page to which it writes a single byte. Python writes to old pages in three
ways, each of which has its remedy here:

    the garbage collector marks objects         they are frozen (gc.freeze)
    each use changes a reference count          the objects of modules become immortal (PEP 683)
    new objects fill the gaps between old ones  the gaps are filled beforehand

What remains are the counters in the bytecode that a child runs. The last two remedies halve the memory of a
node. They take about 0.3 s, which only a larger number of children repays.
"""

import ctypes
import functools
import gc
import sys
import sysconfig
from collections.abc import Callable, Iterable
from itertools import filterfalse
from types import CodeType, FrameType

MANY_CHILDREN = 8
_POOL_BYTES = 16_384
"""Python takes small objects from pools of this size. So long a run of adjacent blocks is no gap."""
_FILL_BYTES_MAX = 32 << 20
"""For each allocator. Another malloc, or Python's debug hooks, may never give adjacent blocks."""
_BLOCK_HEADER_BYTES = 16


def prepare_for_fork(children: int) -> None:
    """Keep this process's objects shared with its children, of which it is going to have this many in all.

    Call it after the imports. Whatever a module refers to by then may never be freed.
    """
    if children >= MANY_CHILDREN:
        _prepare_for_many_children()
    gc.freeze()


def is_one_of_many_children() -> bool:
    """Return, in a forked process, whether its parent has prepared for many like it."""
    return _prepare_for_many_children.cache_info().currsize > 0


@functools.cache
def _prepare_for_many_children() -> None:
    if sysconfig.get_config_var("Py_GIL_DISABLED") or sysconfig.get_config_var("Py_DEBUG"):
        return  # these builds have other rules for reference counts and for memory
    _make_immortal(list(sys.modules.values()))
    _fill_gaps("PyObject_Malloc", range(16, 513, 16))
    _fill_gaps("PyMem_RawMalloc", (4096, 2048, *range(1032, 0, -16)))


def _make_immortal(objects: list[object]) -> None:
    """Stop the counting of references to these objects, and to all that they refer to.

    CPython's public function for this refuses objects that are in use, so this takes its internal ones. An
    interpreter without them only needs more memory.
    """
    is_immortal: Callable[[object], bool] | None = getattr(sys, "_is_immortal", None)
    if is_immortal is None or not hasattr(ctypes.pythonapi, "_Py_SetImmortal"):
        return
    set_immortal = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("_Py_SetImmortal", ctypes.pythonapi))
    must_end: Callable[[type], bool] = functools.cache(_must_end)
    while objects:
        changed = []
        for candidate in filterfalse(is_immortal, objects):
            if not must_end(type(candidate)):
                set_immortal(candidate)
                changed.append(candidate)
        constants = [code.co_consts for code in changed if type(code) is CodeType]
        objects = [*gc.get_referents(*changed), *constants]


def _must_end(kind: type) -> bool:
    """Return whether such an object can hold a resource that is released with it, as a socket does."""
    return kind is FrameType or hasattr(kind, "__del__")


def _fill_gaps(allocator: str, sizes: Iterable[int]) -> None:
    """Allocate blocks of each size, and never free them, until they come from unused memory."""
    if not hasattr(ctypes.pythonapi, allocator):
        return
    left = _FILL_BYTES_MAX
    allocate = ctypes.PYFUNCTYPE(ctypes.c_size_t, ctypes.c_size_t)((allocator, ctypes.pythonapi))
    for size in sizes:
        run_start = previous = 0
        while left > 0:
            left -= size
            address = allocate(size)
            if not 0 < address - previous <= size + _BLOCK_HEADER_BYTES:
                run_start = address
            if address + 3 * size - run_start >= _POOL_BYTES - 4 * _BLOCK_HEADER_BYTES:
                break
            previous = address
