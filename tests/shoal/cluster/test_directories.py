"""A new cluster goes to a folder that lasts, and older clusters are found where they are."""

import tempfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.commands import down, stop
from shoal.cluster import directories, lifecycle
from shoal.cluster.directories import cluster_directory_path, cluster_names
from shoal.cluster.layout import ClusterOptions, build_node_entries
from shoal.cluster.record import Cluster, ClusterError


@pytest.fixture
def top(monkeypatch):
    """A short folder with the user's XDG_RUNTIME_DIR, and what stands in for /tmp and /var/tmp."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        for variable in ("SHOAL_HOME", "XDG_STATE_HOME"):
            monkeypatch.delenv(variable, raising=False)
        monkeypatch.setenv("XDG_RUNTIME_DIR", f"{name}/run")
        monkeypatch.setenv("HOME", f"{name}/".ljust(40, "h"))
        monkeypatch.setattr(directories, "_own_folder_in", lambda shared: Path(name + shared))
        yield Path(name)


def stopped_cluster(directory):
    nodes = build_node_entries(ClusterOptions(directory.name, nodes=1), 7)
    (directory / "node-1/volumes/work").mkdir(parents=True)
    Cluster(name=directory.name, directory=directory, block=7, swarm=True, nodes=nodes).save_record()
    return directory


@pytest.mark.parametrize(
    ("home_length", "name", "folder"),
    [
        (35, "x" * 32, "~/.local/state/shoal"),
        (36, "default", "~/.shoal"),
        (47, "x" * 32, "~/.shoal"),
        (48, "x" * 32, "var/tmp"),
        (72, "default", "~/.shoal"),
        (73, "default", "var/tmp"),
    ],
)
def test_a_new_cluster_has_room_for_its_sockets(home_length, name, folder, top, monkeypatch):
    monkeypatch.setenv("HOME", f"{top}/".ljust(home_length, "h"))
    directory = cluster_directory_path(name)
    assert directory.parent == top / Path(folder).expanduser()
    assert len(f"{directory}/node-50/docker.sock") <= 107
    stopped_cluster(directory)
    assert cluster_names() == [name]


def test_only_a_single_run_goes_to_var_tmp(top, monkeypatch):
    monkeypatch.setenv("HOME", f"{top}/".ljust(73, "h"))
    with lifecycle.claim_new_cluster("default", is_temporary=True):
        pass
    refused = pytest.raises(ClusterError, match="set SHOAL_HOME to a folder whose path has at most 79 bytes")
    with refused, lifecycle.claim_new_cluster("default"):
        pass
    stopped_cluster(top / "var/tmp/default")
    assert "may delete the old files" in CliRunner().invoke(stop.command, ["--all"]).output


@pytest.mark.parametrize("former", ["run/shoal", "tmp"])
def test_a_cluster_in_a_volatile_folder_is_found_and_draws_no_new_cluster_there(former, top):
    old = stopped_cluster(top / former / "old")
    new = stopped_cluster(cluster_directory_path("new"))
    assert (cluster_directory_path("old"), new) == (old, Path.home() / ".shoal/new")
    said = CliRunner().invoke(stop.command, ["--all"]).output
    assert "Cluster new is stopped, and keeps its data:" in said
    assert (
        f"a logout or a reboot deletes cluster old with its volumes, because it lies in {old.parent}." in said
    )
    assert said.count("Warning") == 1
    lifecycle.delete("old")
    assert cluster_directory_path("old") == Path.home() / ".shoal/old"


def test_what_a_failed_start_has_left_in_a_volatile_folder_is_not_reused(top):
    (left := top / "run/shoal/old").mkdir(parents=True)
    (left / "running.lock").touch()
    with lifecycle.claim_new_cluster("old"):
        assert cluster_directory_path("old") == Path.home() / ".shoal/old"


def test_a_state_folder_that_a_logout_empties_gets_no_new_cluster(top, monkeypatch):
    (top / "run").mkdir()
    (top / "link").symlink_to("run")
    monkeypatch.setenv("XDG_STATE_HOME", f"{top}/link")
    old = stopped_cluster(top / "link/shoal/old")
    assert directories.existing_cluster_directories("old") == [old]
    assert cluster_directory_path("new") == Path.home() / ".shoal/new"


def test_a_home_directory_lasts_also_if_it_is_the_runtime_directory(top, monkeypatch):
    for variable in ("HOME", "XDG_RUNTIME_DIR"):
        monkeypatch.setenv(variable, str(top))
    assert cluster_directory_path("new") == top / ".local/state/shoal/new"


def test_a_folder_of_another_user_is_not_searched(top, monkeypatch):
    stopped_cluster(top / "tmp/planted")
    monkeypatch.setattr(directories.os, "getuid", lambda: top.stat().st_uid + 1)
    assert cluster_names() == []


def test_down_does_not_guess_between_two_clusters_of_one_name(top):
    both = [stopped_cluster(folder / "twin") for folder in (Path.home() / ".shoal", top / "run/shoal")]
    assert f"another cluster twin, in {both[1]}." in CliRunner().invoke(stop.command, ["--name=twin"]).output
    said = CliRunner().invoke(down.command, ["--name=twin"]).output
    assert f"SHOAL_HOME={both[0].parent} or SHOAL_HOME={both[1].parent}" in " ".join(said.split())
    assert all(directory.exists() for directory in both)
    CliRunner().invoke(down.command, ["--all"])
    assert not any(directory.exists() for directory in both)
