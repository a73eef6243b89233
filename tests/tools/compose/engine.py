"""Starts a real Docker engine with a clone beside it, and builds Shoal's images there."""

import contextlib
import fcntl
import json
import subprocess
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.support import debian
from tests.tools.compose import (
    clone,
    images,
    mirror,
)
from tests.tools.compose.project import Failed, Project
from tests.tools.compose.terminal import Console
from tests.tools.differential import hosts, packages

BUILDX = "usr/libexec/docker/cli-plugins/docker-buildx"
CLUSTER_IMAGE = "shoal-cluster:1000-1000"


@contextlib.contextmanager
def compose_cluster(host_variables: Mapping[str, str], say: debian.Say) -> Iterator[Console]:
    """The console of the running compose.yaml, with more variables for hosts. Raises Failed, NoEngine."""
    with (
        start_engine(say) as (host, deploy),
        open_project(host, deploy.parent, [], say) as project,
    ):
        build_image(project, CLUSTER_IMAGE, say)
        override = {"services": {"node": {"environment": dict(host_variables)}}}
        (project.folder / "compose.override.yaml").write_text(json.dumps(override))
        console = Console(project)
        console.outside.run("chown -R 1000 .; docker compose up --wait")
        yield console


def _download(say: debian.Say) -> None:
    """Fill the cache. pip runs beside apt, of which only one can run. Raises NoEngine, NoPackages."""
    with ThreadPoolExecutor() as pool:
        wheels = pool.submit(images.wheels, say)
        packages.find(say)
        mirror.prepare(say)
        wheels.result()


@contextlib.contextmanager
def start_engine(say: debian.Say) -> Iterator[tuple[hosts.Host, Path]]:
    """A running engine, and the folder deploy/ of a clone as on Windows. Raises NoEngine."""
    _download(say)
    tree = packages.find(say)
    with _kept(say) as data, hosts.engine(tree, data) as host:
        say(f"Docker engine {tree.version} runs in namespaces of its own")
        with images.index(host, say), images.debian_mirror(host, say):
            yield host, clone.beside(host) / "deploy"


@contextlib.contextmanager
def open_project(host: hosts.Host, folder: Path, needed: Iterable[str], say: debian.Say) -> Iterator[Project]:
    """The project of a folder. The engine gets the images that it cannot pull. Raises NoPackages."""
    buildx = debian.tree("sid", ("docker-buildx",), say) / BUILDX
    images.load(["docker", "--host", f"unix://{host.socket}"], (*images.FROM_CONDA, *needed), say)
    with hosts.folder("home") as home:
        project = Project(host, home, buildx, folder)
        project.compose("down", "--volumes", "--timeout", "0")  # what a run that was killed has left
        try:
            yield project
        finally:
            with contextlib.suppress(Failed):
                project.compose("down", "--volumes", "--timeout", "0")
                project.docker("image", "prune", "--force")


def build_image(project: Project, image: str, say: debian.Say) -> None:
    project.build()
    size, below = (
        int(project.docker("image", "inspect", "-f", "{{.Size}}", n)) for n in (image, images.PYTHON)
    )
    say(f"the image {image} is built: {(size - below) / 1e6:.0f} MB on top of {below / 1e6:.0f} MB")


@contextlib.contextmanager
def _kept(say: debian.Say) -> Iterator[Path | None]:
    """Where the engine keeps images from one run to the next, if the disk is one that it can use."""
    folder = debian.cache() / "compose"
    folder.mkdir(parents=True, exist_ok=True)
    if subprocess.check_output(["stat", "-f", "-c", "%T", str(folder)], text=True).strip() == "overlayfs":
        yield None
        return
    with (folder.parent / "compose.lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say("waiting for another run to end")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield folder
