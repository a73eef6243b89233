"""No Shoal deletes what another one uses, also if it cannot see that one's processes."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.cluster.ownership import reserve_temporary_cluster_name
from shoal.engines.simulator.kernel import folders
from tests.support.terminal import terminal

ELSEWHERE = "unshare --map-current-user --pid --fork --mount-proc"
NEW_FOLDER = """
import pathlib, sys
from shoal.engines.simulator.kernel import folders
folders.MEMORY = pathlib.Path(sys.argv[1])
print(folders.create_locked_temp_folder())
"""


def test_only_the_folders_of_ended_simulations_are_removed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, namespaces: None
) -> None:
    def made_elsewhere() -> Path:
        command = [*ELSEWHERE.split(), sys.executable, "-c", NEW_FOLDER, str(tmp_path)]
        return Path(subprocess.check_output(command, text=True).strip())

    monkeypatch.setattr(folders, "MEMORY", tmp_path)
    ours = folders.create_locked_temp_folder()
    ended = made_elsewhere()  # its PID is 1, which exists in every namespace
    assert set(tmp_path.iterdir()) == {ours, ended}
    (foreign := tmp_path / "shoal-sim-notes").mkdir()
    second = folders.create_locked_temp_folder()
    assert set(tmp_path.iterdir()) == {ours, second, foreign}
    for folder in (ours, second):
        folders.remove(folder)


@pytest.mark.parametrize("option", ["--simulated", "--no-broker"])
@pytest.mark.long
def test_a_cluster_of_another_pid_namespace_stays(option: str, tmp_path: Path, namespaces: None) -> None:
    with terminal(tmp_path) as type_in:
        type_in(f"shoal up -d --nodes 1 {option}")
        assert "is already running" in type_in(f"! {ELSEWHERE} shoal up -d --simulated")
        assert "runs in another PID namespace" in type_in(f"! {ELSEWHERE} shoal down")
        assert type_in("shoal ps").startswith("No container is running.")


def test_two_processes_with_one_pid_get_two_temporary_clusters(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path))
    assert [reserve_temporary_cluster_name("play") for _ in range(2)] == [
        f"play-{os.getpid()}",
        f"play-{os.getpid()}-2",
    ]
