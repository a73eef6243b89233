"""What can be tested before a kernel is built: the choice of the engine, archives, and each remedy."""

import io
import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from shoal.engines.guest.archives import mounts
from shoal.engines.guest.kernel import build, source
from shoal.engines.guest.machine import MEMORY, resource_limit_from_environment
from shoal.engines.progress import Progress
from shoal.node.errors import NodeError
from shoal.scenario.files.load import parse
from shoal.trial.report.saved_files import FILES_FOLDER
from tests.node.images.terminal import Terminal
from tests.support.session import need_command


def packed(folder):
    archive = io.BytesIO()
    contents = mounts.GuestMountMapper([folder]).write(archive.write, [folder / "run-2"])
    return [file.digest for file in contents.files.values()], archive.getvalue()


def test_only_the_content_of_a_project_decides_its_archive(tmp_path):
    files, digests = {"a": "1", "b/c": "22", "b/d": "", "e": "333"}, []
    for folder, names, umask in (
        (tmp_path / "app", files, 0o22),
        (tmp_path / "a/copy", reversed(files), 0o2),
    ):
        for name in names:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).parent.chmod(0o777 - umask)
            (folder / name).write_text(files[name])
            (folder / name).chmod(0o666 - umask)
            os.utime(folder / name, (len(digests), len(digests)))
        digests.append(packed(folder)[0])
    generated = "run-2/x", "__pycache__/a.pyc", "it.smaller.yaml", f"{FILES_FOLDER}/trace.zip"
    for name in (*(f"out/{path}" for path in mounts.KEPT), *generated):
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).touch()
    digest, archive = packed(folder)
    assert digests == [digest, digest]
    cpio = [need_command("busybox", "busybox-static"), "cpio", "-i", "--to-stdout", "*/b/c", "*/e"]
    assert subprocess.run(cpio, input=archive, capture_output=True, check=True).stdout == b"22333"
    for name in ("a", "b/verdict.json", "b/own.pcapng"):
        (folder / name).write_text("2")
        assert digest != (digest := packed(folder)[0])


def test_mounts_that_overlap_here_overlap_in_the_guest(tmp_path):
    (tmp_path / "app/logs").mkdir(parents=True)
    (tmp_path / "link").symlink_to("app/logs")
    paths = [tmp_path / name for name in ("app/logs", "not-yet", "app", "link")]
    places = [
        mounts.GuestMountMapper(paths).guest_path_of(str(path)).removeprefix(mounts.PLACE) for path in paths
    ]
    assert places == ["/1/logs", "/0", "/1", "/1/logs"]


def test_a_new_pin_gives_a_new_kernel(monkeypatch):
    before = build.kernel_cache_entry(source.KernelSource())
    monkeypatch.setattr(source, "PINNED_SHA256", "0" * 64)
    assert build.kernel_cache_entry(source.KernelSource()) != before


@pytest.mark.long
@pytest.mark.slow
def test_a_misspelled_image_is_named_before_a_kernel_is_built(crun):
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:
        sh = Terminal(Path(name), SHOAL_KERNEL_SOURCE=f"{name}/linux")
        (sh.folder / "it.yaml").write_text("title: It\ncontainers: {app: {on: node-1, image: pyton}}")
        said = sh("fails shoal sim it.yaml")
    assert "the image pyton is not available" in said
    assert "kernel" not in said.partition("\n")[2], "only the choice of the engine names it"


def test_a_guest_is_not_given_the_home_directory():
    model = {"services": {"one": {"volumes": [{"type": "bind", "source": str(Path.home())}]}}}
    with pytest.raises(NodeError, match="it is your home directory"):
        mounts.mounted_paths(parse("title: It"), model)


@pytest.fixture
def built(tmp_path, monkeypatch):
    """Builds a kernel in an empty cache, and returns the error."""
    monkeypatch.setattr(build, "CACHE", tmp_path / "cache")
    monkeypatch.setattr(build, "FREE_BYTES", 0)

    def run(given="", *, downloads=False):
        with pytest.raises(NodeError) as raised:
            build.find_or_build_kernel(
                Progress(lambda _: None), downloads=downloads, source=source.KernelSource(str(given))
            )
        assert not [path for path in build.CACHE.iterdir() if path.is_dir()]
        return str(raised.value)

    return run


def test_a_machine_that_cannot_build_gets_the_remedy(built, monkeypatch, tmp_path):
    monkeypatch.setattr("platform.machine", lambda: "x86_64")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "flex" in built()
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    assert "this machine is aarch64" in built()


def test_a_source_that_does_not_serve_gets_the_remedy(built, monkeypatch, tmp_path):
    need_command("make", "make")
    monkeypatch.setattr(build, "check_kernel_can_be_built", lambda: None)
    assert "which SHOAL_NODE_INTERNET forbids: set SHOAL_KERNEL_SOURCE" in built()
    tree = tmp_path / "linux"
    assert "does not exist" in built(tree)
    (tree / "arch/um/kernel").mkdir(parents=True)
    (tree / "arch/x86/um/vdso").mkdir(parents=True)
    assert "is not the source of Linux" in built(tree)
    makefile = "VERSION = 6\nPATCHLEVEL = {}\nSUBLEVEL = 0\nallnoconfig:\n\t@echo 'error: no luck'; false\n"
    (tree / "Makefile").write_text(makefile.format(1))
    assert "has Linux 6.1.0" in built(tree)
    (tree / "Makefile").write_text(makefile.format(12))
    assert "did not build (error: no luck; all is in " in built(tree)
    assert not (tree / "arch/um/kernel/seeded").exists()
    (tmp_path / "other.deb").write_text("not what was pinned")
    monkeypatch.setattr(source, "ADDRESSES", [(tmp_path / "other.deb").as_uri()])
    assert "has another SHA-256" in built(downloads=True)


@pytest.mark.parametrize("text", ["0", "4G", "-1"])
def test_a_wrong_limit_is_refused(monkeypatch, text):
    monkeypatch.setenv(MEMORY, text)
    with pytest.raises(NodeError, match=f"{MEMORY} must be a whole number"):
        resource_limit_from_environment(MEMORY)
