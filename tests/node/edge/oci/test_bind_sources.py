"""Which files of this machine containers may mount."""

import socket
from pathlib import Path

import pytest
from msgspec import structs

from shoal.node.edge.oci.bind_sources import BindMountChecker
from shoal.node.errors import InvalidParameter
from shoal.node.model.mount import MountPoint


@pytest.fixture
def sources(tmp_path: Path) -> BindMountChecker:
    """A user's home directory, with a project and a node in it."""
    for name in ("home/project", "home/state/node-1/volumes/data/_data", "run"):
        (tmp_path / name).mkdir(parents=True)
    return BindMountChecker(tmp_path / "home/state/node-1", tmp_path / "home")


def bind(path: Path, *, create: bool = False) -> MountPoint:
    return MountPoint(type="bind", destination="/srv", source=str(path), create_source=create)


def refusal(sources: BindMountChecker, mount: MountPoint) -> str:
    with pytest.raises(InvalidParameter) as refused:
        sources.check_source_paths_blocking([mount])
    return str(refused.value)


def test_a_project_can_be_mounted_but_not_the_whole_home(sources: BindMountChecker, tmp_path: Path) -> None:
    home = tmp_path / "home"
    sources.check_source_paths_blocking([bind(home / "project")])
    words = "your home directory; name only the folder that the program needs"
    assert refusal(sources, bind(home)) == f"{home} cannot be mounted: it is {words}"
    assert refusal(sources, bind(tmp_path)) == f"{tmp_path} cannot be mounted: it contains {words}"
    (home / "project/link").symlink_to(home)
    assert words in refusal(sources, bind(home / "project/link"))


def test_a_nodes_own_files_can_only_be_mounted_as_volumes(sources: BindMountChecker, tmp_path: Path) -> None:
    node = tmp_path / "home/state/node-1"
    for path in (node, node.parent, node / "state.db"):
        assert "it has files of Shoal itself" in refusal(sources, bind(path))
    data = MountPoint(type="volume", destination="/data", source=str(node / "volumes/data/_data"))
    sources.check_source_paths_blocking([data])


def test_whoever_controls_containers_cannot_be_mounted(sources: BindMountChecker, tmp_path: Path) -> None:
    run = tmp_path / "run"
    assert "it is a socket" in refusal(sources, bind(run / "docker.sock", create=True)), "or may become one"
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(run / "docker.sock"))
        assert "it is a socket" in refusal(sources, bind(run / "docker.sock"))
        for path in (run, run / "other"):
            assert f"{run}/docker.sock controls programs" in refusal(sources, bind(path, create=True))


def test_whoever_controls_services_cannot_be_mounted(sources: BindMountChecker, tmp_path: Path) -> None:
    (tmp_path / "run/systemd").mkdir()
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(tmp_path / "run/systemd/private"))
        for path in ("run", "run/systemd", "run/user"):
            assert "systemd/private controls programs" in refusal(sources, bind(tmp_path / path, create=True))


def test_settings_of_the_machine_can_only_be_read(sources: BindMountChecker) -> None:
    for path in ("/proc", "/sys", "/proc/sys/kernel", "/proc/self/ns"):
        assert "settings of this machine" in refusal(sources, bind(Path(path)))
    sources.check_source_paths_blocking([structs.replace(bind(Path("/proc")), read_only=True)])


def test_only_short_binds_may_name_missing_folders(sources: BindMountChecker, tmp_path: Path) -> None:
    missing = tmp_path / "home/project/new/data"
    assert refusal(sources, bind(missing)) == (
        f'invalid mount config for type "bind": bind source path does not exist: {missing}'
    )
    sources.check_source_paths_blocking([bind(missing, create=True)])
