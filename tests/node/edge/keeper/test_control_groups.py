"""What the keeper reads in control groups."""

from __future__ import annotations

from pathlib import Path

import pytest

from shoal.node.edge.keeper import control_groups


def test_a_program_killed_for_memory_is_noticed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(control_groups, "PLACE", str(tmp_path))
    events = tmp_path / "web" / "memory.events"
    events.parent.mkdir()
    assert not control_groups.was_full("web"), "memory has no limit here"
    events.write_text("low 0\nhigh 0\nmax 31\noom 1\noom_kill 0\noom_group_kill 0\n")
    assert not control_groups.was_full("web"), "a program got no more memory, and went on"
    events.write_text("low 0\nhigh 0\nmax 31\noom 1\noom_kill 1\noom_group_kill 0\n")
    assert control_groups.was_full("web")
