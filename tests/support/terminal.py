"""A user's terminal with clusters of its own."""

import os
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.imitations import without_imitation_warning
from tests.support.warm_command import with_warm_shoal

Type = Callable[[str], str]


@contextmanager
def terminal(folder: Path) -> Iterator[Type]:
    """Give a function that types commands, which must succeed, and returns all that they print."""
    with tempfile.TemporaryDirectory(prefix="shoal-") as home:

        def type_in(commands: str) -> str:
            done = subprocess.run(
                ["bash", "-ec", commands],
                cwd=folder,
                env={**with_warm_shoal(os.environ), "SHOAL_HOME": home, "COLUMNS": "100"},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
            assert done.returncode == 0, done.stdout
            return without_imitation_warning(done.stdout)

        try:
            yield type_in
        finally:
            type_in("shoal down --all")
