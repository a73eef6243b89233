"""Many seeds are played at a time, and their outcomes come in order."""

from __future__ import annotations

import os
from functools import partial
from pathlib import Path

import pytest

from shoal.node.errors import Failed
from shoal.process_pool import play_seeds


def test_outcomes_come_in_the_order_of_the_seeds(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    assert list(play_seeds(partial(_play, str(pipe)), range(4), processes=2)) == [0, 1, 2, 3]


def test_a_killed_process_is_told() -> None:
    with pytest.raises(Failed, match="a process that plays seeds was killed"):
        list(play_seeds(os._exit, range(2), processes=1))


def _play(pipe: str, seed: int) -> int:
    """Seed 0 ends after the seeds 1 and 2."""
    if seed == 0:
        Path(pipe).read_text()
    if seed == 2:
        Path(pipe).write_text("go on")
    return seed
