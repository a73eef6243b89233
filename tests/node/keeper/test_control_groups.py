"""What the keeper reads in control groups."""

from pathlib import Path
from typing import Any

import pytest

from shoal.node.keeper import control_groups, programs


def test_a_program_killed_for_memory_is_noticed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(control_groups, "PLACE", str(tmp_path))
    events = tmp_path / "web" / "memory.events"
    events.parent.mkdir()
    assert not control_groups.oom_kill_count("web"), "memory has no limit here"
    events.write_text("low 0\nhigh 0\nmax 31\noom 1\noom_kill 0\noom_group_kill 0\n")
    assert not control_groups.oom_kill_count("web"), "a program got no more memory, and went on"
    events.write_text("low 0\nhigh 0\nmax 31\noom 1\noom_kill 1\noom_group_kill 0\n")
    assert control_groups.oom_kill_count("web") == 1


@pytest.mark.usefixtures("crun")
def test_each_kill_in_a_running_container_is_reported_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(control_groups, "PLACE", str(tmp_path))
    events = tmp_path / "web" / "memory.events"
    events.parent.mkdir()
    sent: list[dict[str, Any]] = []
    keeper = programs.ContainerProcessManager(sent.append)
    monkeypatch.setattr(keeper, "_running", {7: "web"})
    for kills, reported in ((0, 0), (1, 1), (1, 1), (2, 2)):
        events.write_text(f"oom_kill {kills}\n")
        keeper.report_oom_kills()
        assert sent == [{"event": "oom", "name": "web"}] * reported


def test_a_controller_of_version_1_does_not_hide_the_group(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(control_groups, "PLACE", str(tmp_path))
    monkeypatch.setattr(control_groups, "MEMBERSHIP", tmp_path / "cgroup")
    (tmp_path / "cgroup").write_text(f"1:net_cls:/\n0::/{control_groups.UNIT}1.scope\n")
    assert control_groups.delegated_cgroup() == "", "the system uses version 1"
    (tmp_path / "cgroup.controllers").touch()
    assert control_groups.delegated_cgroup() == f"{tmp_path}/{control_groups.UNIT}1.scope"
