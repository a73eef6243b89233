"""Lets a test make a fault that touches nothing on purpose."""

from collections.abc import Iterator
from contextlib import contextmanager

import shoal


@contextmanager
def allowing_idle_faults() -> Iterator[None]:
    """Let a swarm's block end undecided, if idle faults are the only reason."""
    try:
        yield
    except shoal.Undecided as error:
        if not all("touched nothing" in reason for reason in str(error).splitlines()):
            raise
