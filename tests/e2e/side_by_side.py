"""Work that mostly waits for real time, several at a time, each for a test of its own.

the first test asks --> all that this run has chosen begin, in their order --> each test awaits its own
"""

import os
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager

import pytest

AT_ONCE = 3
"""With more, two slow cores answer later than scenarios expect. So these tests have the marker `alone`."""

Environment = dict[str, str]
"""Of the processes that the work starts. pytest writes into its own before each test, and a process that
inherits it in that moment does not start ("Bad address")."""


@contextmanager
def side_by_side[Play, Outcome](
    request: pytest.FixtureRequest, parameter: str, do: Callable[[Play, Environment], Outcome]
) -> Iterator[dict[Play, Future[Outcome]]]:
    """Do it for every value that a parameter has in the chosen tests of this module."""
    chosen = [
        item.callspec.params[parameter]
        for item in request.session.items
        if isinstance(item, pytest.Function) and item.module is request.module and hasattr(item, "callspec")
    ]
    environment = dict(os.environ)
    with ThreadPoolExecutor(AT_ONCE) as working:
        yield {play: working.submit(do, play, environment) for play in chosen}
        working.shutdown(cancel_futures=True)


def check_order(said: str, texts: Iterable[str]) -> None:
    """All of these texts were said, one behind the other."""
    left = said
    for text in texts:
        assert text in left, f'"{text}" is not said, or too early:\n{said}'
        left = left.partition(text)[2]
