"""Built-in images download the programs that the machine lacks: the real apt, with an archive in a folder."""

import subprocess
import sys
from pathlib import Path

import pytest

from shoal.node.builtin_images import programs
from shoal.node.builtin_images.programs import DebianPackageCache, find_or_download_program
from shoal.node.builtin_images.root_trees import RootFileSystemProvider
from shoal.node.errors import Unavailable
from shoal.node.model.image import ImageBaseAndLayers
from shoal.system.advice.packages import install_command
from tests.support.apt_archive import use_archive, write_package

pytestmark = pytest.mark.slow

PACKAGES = {"greeter": "Depends: greeter-words\n", "greeter-words": "", "busybox-static": ""}
NETSHOOT = """
import asyncio, sys
from pathlib import Path
from shoal.node.builtin_images import root_trees
from shoal.node.builtin_images import tools
from shoal.node.runtime.catalogue import find_built_in_image
tools.NETWORK_TOOLS = {"a program that no machine has": sys.argv[2]}
image = find_built_in_image("nicolaka/netshoot")
tree = asyncio.run(root_trees.builtin_root_file_system(image, Path(sys.argv[1]), None))
print((tree.layers[0] / "tools/bin" / sys.argv[2]).exists())
"""


@pytest.fixture
def archive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only source that apt knows."""
    folder = tmp_path / "archive"
    entries = [
        write_package(folder, name, f"usr/bin/{name.removesuffix('-static')}", "echo sh", fields)
        for name, fields in PACKAGES.items()
    ]
    use_archive(folder, entries, monkeypatch)
    return folder


@pytest.fixture
def cache(tmp_path: Path) -> Path:
    return tmp_path / "cache"


def test_a_program_comes_with_the_packages_that_it_needs(archive: Path, cache: Path) -> None:
    program = find_or_download_program("greeter", "greeter", DebianPackageCache(cache))
    assert sorted(path.name for path in program.path.parent.iterdir()) == ["greeter", "greeter-words"]


def test_a_program_that_cannot_be_had_is_named_with_its_package(archive: Path, cache: Path) -> None:
    with pytest.raises(Unavailable, match=r"needs no-such-program, .*Unable to locate package") as raised:
        find_or_download_program("no-such-program", "no-such-package", DebianPackageCache(cache))
    assert str(raised.value).endswith(install_command("no-such-package"))


def test_without_downloads_only_an_earlier_one_is_used(archive: Path, cache: Path) -> None:
    offline = DebianPackageCache(cache, downloads=False)
    with pytest.raises(Unavailable, match=r"needs greeter, .*the internet is turned off"):
        find_or_download_program("greeter", "greeter", offline)
    downloaded = find_or_download_program("greeter", "greeter", DebianPackageCache(cache))
    assert find_or_download_program("greeter", "greeter", offline) == downloaded


async def test_the_images_of_a_node_without_the_internet_download_nothing(
    archive: Path, cache: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(programs, "find_installed_program", lambda name: None)
    trees = RootFileSystemProvider(cache, None)
    trees.downloads = False
    with pytest.raises(Unavailable, match="needs busybox") as raised:
        await trees.for_image_files(ImageBaseAndLayers("alpine"))
    assert str(raised.value).endswith(install_command("busybox-static"))
    trees.downloads = True
    [layer] = (await trees.for_image_files(ImageBaseAndLayers("alpine"))).layers
    assert (layer / "usr/bin/sh").exists()


def netshoot_has(program: str, cache: Path, *prefix: str) -> bool:
    """Make the image in a new process, as the next cluster would."""
    said = subprocess.check_output([*prefix, sys.executable, "-c", NETSHOOT, cache, program], text=True)
    return {"True\n": True, "False\n": False}[said]


@pytest.mark.long
def test_tools_that_were_out_of_reach_come_later(archive: Path, cache: Path) -> None:
    away = (archive / "greeter.deb").rename(archive / "away")
    assert not netshoot_has("greeter", cache)
    away.rename(archive / "greeter.deb")
    assert netshoot_has("greeter", cache)


@pytest.mark.long
def test_tools_come_from_the_real_archive_when_the_network_is_back(cache: Path, needs_root: None) -> None:
    assert not netshoot_has("hello", cache, "unshare", "--net")
    assert netshoot_has("hello", cache)
