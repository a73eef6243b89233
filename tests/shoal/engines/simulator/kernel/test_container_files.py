"""A container's files lie in a real folder, where users' programs and the engine see the same."""

import io
import random
import shutil
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.engines.simulator.kernel import container_files
from shoal.engines.simulator.kernel.container_files import ContainerDirectoryManager
from shoal.node.model.mount import MountPoint
from shoal.node.programs.archive import InMemoryContainerFileSystem
from shoal.node.programs.files import InMemoryFileSystem

IMAGE = {"/etc/passwd": "root:x:0:0\n", "/etc/os-release": "NAME=x\n"}


@pytest.fixture
def folders() -> Iterator[ContainerDirectoryManager]:
    """The folders of a host."""
    made = Path(tempfile.mkdtemp(dir="/dev/shm"))
    yield ContainerDirectoryManager(made / "host", hidden=["/opt/python"])
    shutil.rmtree(made)


@pytest.fixture
def files() -> InMemoryContainerFileSystem:
    """The files of a container that has run simulated programs only."""
    files = InMemoryContainerFileSystem(IMAGE)
    files.given = {"/etc/hosts": "127.0.0.1 localhost\n"}
    files.write("/data/old", b"before")
    files.remove("/etc/os-release")
    return files


async def test_programs_and_the_engine_see_the_same_files(
    folders: ContainerDirectoryManager, files: InMemoryContainerFileSystem
) -> None:
    before = await files.changes_from_image()
    root, _ = folders.move_files_to_disk("c1", (), files)
    assert await files.changes_from_image() == before == {"/data": "added", "/data/old": "added", **DELETED}
    assert files.files_to_save() == {}, "the node's store need not keep them"
    assert (root / "data" / "old").read_bytes() == b"before"
    assert (root / "etc" / "hosts").read_text() == "127.0.0.1 localhost\n"
    assert not (root / "etc" / "os-release").exists()

    (root / "data" / "log").write_text("by the program")
    (root / "opt" / "python").mkdir()
    (root / "etc" / "passwd").write_text("changed")
    assert files.read("/data/log") == b"by the program"
    assert files.list_recursively("/data") == ["/data/log", "/data/old"]
    assert await files.changes_from_image() == {
        **before,
        "/data/log": "added",
        "/etc/passwd": "changed",
    }
    files.write("/data/new", b"by the engine")
    files.remove("/data/old")
    assert sorted(path.name for path in (root / "data").iterdir()) == ["log", "new"]
    packed = b"".join([piece async for piece in files.stream_tar_archive("/data")])
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
        assert tar.getnames() == ["data", "data/log", "data/new"]


DELETED = {"/etc": "changed", "/etc/os-release": "deleted"}


def test_the_engine_writes_its_files_anew_at_each_start(
    folders: ContainerDirectoryManager, files: InMemoryContainerFileSystem
) -> None:
    root, _ = folders.move_files_to_disk("c1", (), files)
    files.given = {"/etc/hosts": "10.0.0.2 web\n"}
    files.private = {"/run/secret": b"word"}
    folders.move_files_to_disk("c1", (), files)
    assert (root / "etc" / "hosts").read_text() == "10.0.0.2 web\n"
    assert (root / "run" / "secret").read_bytes() == b"word"
    files.private = {}
    folders.move_files_to_disk("c1", (), files)
    assert not (root / "run" / "secret").exists()


def test_volumes_outlive_containers_and_a_tmpfs_no_start(
    folders: ContainerDirectoryManager, tmp_path: Path
) -> None:
    (tmp_path / "kv.py").write_text("print()")
    volume = InMemoryContainerFileSystem(None, directories=("/",))
    mounts = (
        MountPoint(type="bind", destination="/app", source=str(tmp_path), read_only=True),
        MountPoint(type="tmpfs", destination="/scratch"),
        MountPoint(type="volume", destination="/var/data", name="data"),
    )

    def files_of(mount: MountPoint) -> InMemoryFileSystem:
        if mount.type == "bind":
            return container_files.file_system_from_real_path(Path(mount.source))
        return volume if mount.type == "volume" else InMemoryFileSystem(directories=("/",))

    for turn in range(2):
        files = InMemoryContainerFileSystem(IMAGE)
        files.mount(mounts, files_of)
        _, (app, scratch, data) = folders.move_files_to_disk(f"c{turn}" if turn else "c0", mounts, files)
        assert files.read("/app/kv.py") == b"print()"
        assert (app.source, app.is_read_only, data.target) == (str(tmp_path), True, "/var/data")
        with pytest.raises(OSError, match="Read-only"):
            files.write("/app/new", b"")
        assert files.list_recursively("/scratch") == []
        assert files.list_recursively("/var/data") == (["/var/data/kept"] if turn else [])
        (Path(scratch.source) / "lost").touch()
        (Path(data.source) / "kept").touch()
        assert files.list_recursively("/scratch") == ["/scratch/lost"]
    folders.remove("containers/c0")
    assert volume.list_recursively("/") == ["/kept"]


def test_no_link_of_a_program_leads_out(
    folders: ContainerDirectoryManager, files: InMemoryContainerFileSystem, tmp_path: Path
) -> None:
    (tmp_path / "secret").write_text("of the machine")
    root, _ = folders.move_files_to_disk("c1", (), files)
    (root / "data" / "latest").symlink_to("old")
    (root / "data" / "out").symlink_to(tmp_path / "secret")
    (root / "data" / "up").symlink_to("../" * 30 + str(tmp_path))
    (root / "data" / "loop").symlink_to("loop")
    assert files.read("/data/latest") == b"before"
    assert [files.read(f"/data/{path}") for path in ("out", "up/secret", "loop")] == [None] * 3
    with pytest.raises(FileNotFoundError):
        files.write("/data/up/new", b"")
    assert [path.name for path in tmp_path.iterdir()] == ["secret"]


def test_a_power_failure_takes_what_was_not_synced(
    folders: ContainerDirectoryManager, files: InMemoryContainerFileSystem
) -> None:
    root, _ = folders.move_files_to_disk("c1", (), files)
    (root / "data" / "synced").write_bytes(b"x" * 100)
    container_files.record_sync(files, "/data/synced")
    for number in range(30):
        (root / "data" / f"lost{number}").write_bytes(b"x" * 100)
    folders.simulate_power_failure(random.Random(1))

    again = InMemoryContainerFileSystem(IMAGE)
    assert folders.has_container_files("c1")
    folders.move_files_to_disk("c1", (), again)
    assert (again.read("/data/old"), again.read("/data/synced")) == (b"before", b"x" * 100)
    whole = [path for path in again.list_recursively("/data") if again.read(path) == b"x" * 100]
    assert 1 < len(whole) < 30
