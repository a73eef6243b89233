"""A replay shows programs the mounted files as they were, or it is refused."""

import os
import shutil
import time
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from shoal.cluster.record import ClusterError
from shoal.engines.simulator.cluster import mounted_paths
from shoal.engines.simulator.cluster.mounted_folders import ReplayedMounts
from shoal.node.model.mount import MountPoint
from tests.shoal.cluster.test_folder_sync import files_of, write


def tick():
    time.sleep(0.02)  # the times of files are coarse


class Recorded:
    """Stands for a cluster in which one container mounts the folder ``real``."""

    def __init__(self, top, read_only):
        self.real, self.directory, self.entries = top / "project", top / "cluster", []
        self.mount = MountPoint(type="bind", source=str(self.real), destination="/m", read_only=read_only)

    @contextmanager
    def running(self, files):
        write(self.real, files)
        tick()
        write(self.directory, {"saved/start.jsonl": ""})
        with closing(ReplayedMounts(self.directory, self.entries.extend)) as mounts:
            mounts.source_of(self.mount)
            tick()
            yield mounts

    def replay(self, meanwhile=lambda: None):
        """Return the files that the container sees at its start, and after each later entry."""
        entries = []
        with closing(ReplayedMounts(self.directory, entries.extend)) as mounts:
            mounts.begin_replay(self.entries)
            folder = Path(mounts.source_of(self.mount))
            seen = [files_of(folder)]
            for entry in self.entries:
                mounts.replay(entry)
                seen += [] if entry.is_first else [files_of(folder)]
            meanwhile()
            mounts.require_recorded_files(is_over=True)
            mounts.end_replay()
            assert files_of(folder) == files_of(self.real)
        self.entries = entries
        return seen

    def accept(self, error):
        Path(str(error).partition('"touch ')[2].partition('"')[0]).touch()


@pytest.fixture(params=[False, True], ids=["rw", "ro"])
def cluster(request, tmp_path, monkeypatch):
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(mounted_paths, "PATHS_MAX", 20)
    return Recorded(tmp_path, request.param)


PACKAGES = {f"web/node_modules/{number}/index": "old" for number in range(20)}


@pytest.mark.long
def test_the_folders_of_tools_are_replayed_as_they_were(cluster):
    old = {".git/HEAD": "a", ".venv/module": "a", "node_modules/index": "a"}
    with cluster.running(old):
        write(cluster.real, new := dict.fromkeys(old, "b"))
    assert cluster.replay() == [old]
    assert cluster.replay() == cluster.replay() == [old, new]


@pytest.mark.parametrize("change", ["edit", "delete", "delete all"])
def test_of_a_large_mount_only_the_bulk_must_be_unchanged(cluster, change):
    old = PACKAGES | {"web/main": "old"}
    with cluster.running(old):
        write(cluster.real, {"web/main": "new"})
    assert cluster.replay() == [old]
    if change == "edit":
        write(cluster.real, {"web/node_modules/3/index": "new"})
    else:
        shutil.rmtree(cluster.real / "web/node_modules" / ("3" if change == "delete" else ""))
    with pytest.raises(ClusterError, match=r"node_modules.* has changed") as refusal:
        cluster.replay()
    cluster.accept(refusal.value)
    assert cluster.replay()[0] == files_of(cluster.real) | {"web/main": "old"}
    tick()
    write(cluster.real, {"web/node_modules/4/index": "new"})
    with pytest.raises(ClusterError, match="has changed"):
        cluster.replay()


@pytest.mark.parametrize("is_running", [False, True])
def test_a_mount_that_grows_past_the_limit_is_still_replayed(cluster, is_running):
    old = {"main": "1", "web/node_modules/0/index": "first"}
    with cluster.running(old) as mounts:
        write(cluster.real, PACKAGES)
        if is_running:
            mounts.before_step(is_command=True)
    assert cluster.replay()[0] == old
    assert cluster.replay() == [old, old | PACKAGES]


def test_a_name_that_is_no_text_is_not_replayed_as_it_is_now(cluster):
    with cluster.running({(name := os.fsdecode(b"in/\xff")): "old"}):
        pass
    assert cluster.replay() == [{name: "old"}]
    write(cluster.real, {name: "new"})
    with pytest.raises(ClusterError, match="has changed"):
        cluster.replay()


@pytest.mark.long
def test_an_earlier_recording_opens_if_its_mounts_are_unchanged_and_is_followed_from_then_on(cluster):
    with cluster.running({"in": "old"}):
        cluster.entries.clear()
    assert cluster.replay() == [{"in": "old"}]
    write(cluster.real, {"in": "new"})
    assert cluster.replay() == [{"in": "old"}]
    cluster.entries.clear()
    with pytest.raises(ClusterError, match="project/in' has changed") as refusal:
        cluster.replay()
    cluster.accept(refusal.value)
    assert cluster.replay() == [{"in": "new"}]


def test_a_symlink_that_leads_to_another_folder_now_is_refused(cluster):
    write(cluster.real.parent, {"one/in": "1", "two/in": "2"})
    cluster.real.symlink_to("one")
    with cluster.running({}):
        cluster.real.unlink()
        cluster.real.symlink_to("two")
    with pytest.raises(ClusterError, match="project' has changed"):
        cluster.replay()


def test_an_edit_during_the_replay_refuses_it(cluster):
    with cluster.running({"in": "old"}):
        pass
    with pytest.raises(ClusterError, match="during the replay: try again"):
        cluster.replay(lambda: write(cluster.real, {"in": "new"}))
    assert cluster.replay() == [{"in": "old"}]


def test_a_large_file_that_she_saves_while_programs_run_is_not_replayed_as_it_was_before(cluster):
    with cluster.running({"in": "old"}) as mounts:
        mounts.before_step(is_command=True)
        write(cluster.real, new := {"in": "x" * (2 << 20)})
        mounts.after_step()
        mounts.before_step(is_command=True)
    assert [files == new for files in cluster.replay()] == [False, True]
