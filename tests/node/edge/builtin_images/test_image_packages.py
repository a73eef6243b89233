"""Built-in images download the programs that the machine lacks: the real apt, with an archive in a folder."""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.node.edge.builtin_images import programs
from shoal.node.edge.builtin_images.programs import Packages, find
from shoal.node.edge.builtin_images.root_trees import RootTrees
from shoal.node.errors import Unavailable
from shoal.node.model.image import ImageFiles
from shoal.packages import install_command

pytestmark = pytest.mark.slow

PACKAGES = {"greeter": "Depends: greeter-words\n", "greeter-words": "", "busybox-static": ""}
NETSHOOT = """
import asyncio, sys
from pathlib import Path
from shoal.node.edge.builtin_images import root_trees
from shoal.node.edge.builtin_images import tools
from shoal.node.runtime.catalogue import find
tools.NETWORK_TOOLS = {"a program that no machine has": sys.argv[2]}
tree = asyncio.run(root_trees.root_tree(find("nicolaka/netshoot"), Path(sys.argv[1]), None))
print((tree.layers[0] / "tools/bin" / sys.argv[2]).exists())
"""


def write_package(archive: Path, name: str, fields: str) -> str:
    """Write a package with one program, and return its entry for the index."""
    control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n{fields}"
    tree = archive / name
    for folder in ("DEBIAN", "usr/bin"):
        (tree / folder).mkdir(parents=True)
    (tree / "DEBIAN/control").write_text(control)
    program = tree / "usr/bin" / name.removesuffix("-static")
    program.write_text("#!/bin/sh\necho sh\n")
    program.chmod(0o755)
    subprocess.run(["dpkg-deb", "--nocheck", "--build", tree], check=True, capture_output=True)
    data = (archive / f"{name}.deb").read_bytes()
    return f"{control}Filename: {name}.deb\nSize: {len(data)}\nSHA256: {hashlib.sha256(data).hexdigest()}\n"


@pytest.fixture
def archive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only source that apt knows."""
    if shutil.which("apt-get") is None:
        pytest.skip("the command apt-get is missing: install the package apt")
    folder, apt = tmp_path / "archive", tmp_path / "apt"
    entries = [write_package(folder, name, fields) for name, fields in PACKAGES.items()]
    (folder / "Packages").write_text("\n".join(entries))
    for name in ("etc/apt/apt.conf.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial"):
        (apt / name).mkdir(parents=True)
    (apt / "etc/apt/sources.list").write_text(f"deb [trusted=yes] copy:{folder} ./\n")
    (apt / "apt.conf").write_text(f'Dir "{apt}"; Dir::State::status "/dev/null"; APT::Sandbox::User "root";')
    monkeypatch.setenv("APT_CONFIG", str(apt / "apt.conf"))
    subprocess.run(["apt-get", "update"], check=True, capture_output=True)
    return folder


@pytest.fixture
def cache(tmp_path: Path) -> Path:
    return tmp_path / "cache"


def test_a_program_comes_with_the_packages_that_it_needs(archive: Path, cache: Path) -> None:
    program = find("greeter", "greeter", Packages(cache))
    assert sorted(path.name for path in program.path.parent.iterdir()) == ["greeter", "greeter-words"]


def test_a_program_that_cannot_be_had_is_named_with_its_package(archive: Path, cache: Path) -> None:
    with pytest.raises(Unavailable, match=r"needs no-such-program, .*Unable to locate package") as raised:
        find("no-such-program", "no-such-package", Packages(cache))
    assert str(raised.value).endswith(install_command("no-such-package"))


def test_without_downloads_only_an_earlier_one_is_used(archive: Path, cache: Path) -> None:
    offline = Packages(cache, downloads=False)
    with pytest.raises(Unavailable, match=r"needs greeter, .*this cluster has no internet"):
        find("greeter", "greeter", offline)
    downloaded = find("greeter", "greeter", Packages(cache))
    assert find("greeter", "greeter", offline) == downloaded


async def test_the_images_of_a_node_without_the_internet_download_nothing(
    archive: Path, cache: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(programs, "installed", lambda name: None)
    trees = RootTrees(cache, None)
    trees.downloads = False
    with pytest.raises(Unavailable, match="needs busybox") as raised:
        await trees.of_files(ImageFiles("alpine"))
    assert str(raised.value).endswith(install_command("busybox-static"))
    trees.downloads = True
    [layer] = (await trees.of_files(ImageFiles("alpine"))).layers
    assert (layer / "usr/bin/sh").exists()


def netshoot_has(program: str, cache: Path, *prefix: str) -> bool:
    """Make the image in a new process, as the next cluster would."""
    said = subprocess.check_output([*prefix, sys.executable, "-c", NETSHOOT, cache, program], text=True)
    return {"True\n": True, "False\n": False}[said]


def test_tools_that_were_out_of_reach_come_later(archive: Path, cache: Path) -> None:
    away = (archive / "greeter.deb").rename(archive / "away")
    assert not netshoot_has("greeter", cache)
    away.rename(archive / "greeter.deb")
    assert netshoot_has("greeter", cache)


@pytest.mark.exhaustive
def test_tools_come_from_the_real_archive_when_the_network_is_back(cache: Path, needs_root: None) -> None:
    assert not netshoot_has("hello", cache, "unshare", "--net")
    assert netshoot_has("hello", cache)
