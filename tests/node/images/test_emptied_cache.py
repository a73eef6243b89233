"""A cluster needs nothing from the user's cache, also if an earlier release has put its layers there."""

import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cluster.deletion import delete_cluster_directory
from shoal.cluster.live.etcd_binary import DOWNLOAD, find_binary
from shoal.node.builtin_images.programs import DebianPackageCache
from tests.node.images.terminal import Terminal
from tests.support.session import need_command

BUILD = """
printf 'FROM alpine:built-in\\nRUN echo built >/built; chown 70 /built; rm /usr/bin/apk' >Dockerfile
docker build -q -t mine - <Dockerfile
docker run -d --name app --stop-timeout 0 mine sleep infinity
docker exec app sh -c 'echo written >/written'
"""
READ = "docker exec app sh -c 'cat /built /written; stat -c %h:%u /built; ls /usr/bin/apk 2>&- || true'"
WHOLE = "built\nwritten\n1:70"


@pytest.fixture
def sh(docker_cli, crun) -> Iterator[Terminal]:
    """A terminal with a home of its own, whose cache has the only etcd, and whose clusters lie as usual."""
    need_command("busybox", "busybox-static")
    folder = Path(tempfile.mkdtemp(dir="/tmp"))
    terminal = Terminal(folder, HOME=str(folder), SHOAL_HOME=f"{folder}/.local/state/shoal")
    terminal.environment["DOCKER_HOST"] = f"unix://{folder}/.local/state/shoal/default/node-1/docker.sock"
    for variable in ("SHOAL_NODE_LAYER_STORE", "XDG_CACHE_HOME", "XDG_STATE_HOME"):
        terminal.environment.pop(variable, None)
    # A warm command would remember the real home, and .venv has a copy of etcd.
    (folder / "bin").mkdir()
    (folder / "bin/shoal").symlink_to(Path(sys.executable).with_name("shoal"))
    others = [path for path in os.get_exec_path() if Path(path) != Path(sys.executable).parent]
    terminal.environment["PATH"] = os.pathsep.join([f"{folder}/bin", *others])
    etcd = folder / ".cache/shoal/programs" / DOWNLOAD.unpack_folder.name / DOWNLOAD.file
    etcd.parent.mkdir(parents=True)
    shutil.copy(find_binary(), etcd)
    yield terminal
    terminal("shoal down --all")
    delete_cluster_directory(folder)


@pytest.mark.long
def test_the_cache_is_emptied_while_a_cluster_runs_and_while_it_is_stopped(sh: Terminal) -> None:
    sh(f"shoal up -d --hosts 1 --no-broker --block 213; {BUILD}")
    sh("docker commit app committed; echo x | docker secret create kept -; rm -rf ~/.cache")
    assert sh(READ) == WHOLE
    said = sh("shoal stop; rm -rf ~/.cache; shoal up -d; docker start app")
    assert "gets etcd" not in said
    assert sh(READ) == WHOLE
    assert (
        sh("docker run --rm committed cat /written; docker secret ls --format '{{.Name}}'") == "written\nkept"
    )


@pytest.mark.long
@pytest.mark.parametrize("has_new_store", [False, True], ids=["moved whole", "layer by layer"])
def test_layers_of_an_earlier_release_leave_the_cache(sh: Terminal, has_new_store: bool) -> None:
    sh(f"shoal up -d --hosts 1 --no-swarm --no-broker --block 213; {BUILD} shoal stop")
    (store,) = sh.folder.glob(".local/state/shoal/_images/ids-*")
    (earlier := sh.folder / ".cache/shoal/layers").mkdir()
    store.rename(earlier / store.name)
    if has_new_store:
        store.mkdir()
    sh("shoal up -d; docker start app")
    assert (earlier / store.name).is_symlink() != has_new_store
    assert sh(READ) == WHOLE
    sh("rm -rf ~/.cache; docker restart app")
    assert sh(READ) == WHOLE


def test_a_downloaded_package_is_kept_with_the_cluster(tmp_path: Path) -> None:
    (package := tmp_path / "cache/package-nginx").mkdir(parents=True)
    (package / "nginx").write_text("program")
    packages = DebianPackageCache(tmp_path / "state", downloads=False, shared=tmp_path / "cache")
    packages.ensure_unpacked(["nginx"])
    shutil.rmtree(tmp_path / "cache")
    assert (packages.ensure_unpacked(["nginx"]) / "nginx").read_text() == "program"
