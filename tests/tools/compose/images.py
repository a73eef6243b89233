"""The images that the cluster needs, without any registry: Debian's and conda-forge's programs stand in.

    their packages -----> folders --> docker import --> the bases of deploy/Dockerfile, and its neighbours
    PyPI's packages ----> a folder --> an index that only containers reach --> docker compose build

The folders are kept in the cache.
"""

import contextlib
import hashlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

import certifi
from packaging.markers import Marker

from tests.support import conda, debian
from tests.support.debian import NoPackages, Say
from tests.tools.compose import mirror
from tests.tools.differential.hosts import Host

ROOT = Path(__file__).parents[3]
IMAGE_PYTHON = conda.PYTHON.partition("=")[2]
PYTHON_OF_RELEASES = "3.13"
RELEASE = "b9ef8d5d"
RELEASES_OF_THE_CLUSTER = {"0.6.0": "1f18af39", "0.7.0": "aa1a7e42", "0.8.0": "ab033628"}
"""The releases whose images upgrade.py builds, each with its own locked packages."""
BASE = "python"
SERVICES = "services"
DEBIAN = "debian"
PYTHON, NODE_JS = "debian-with-python", "node-js"
FROM_CONDA = {PYTHON: conda.PYTHON, NODE_JS: conda.NODE_JS}
"""The stand-ins for the images python and node, on which deploy/Dockerfile builds."""
TREES = {
    BASE: ("trixie", ("python3", "python3-pip", "libstdc++6", "passwd", "dash", "coreutils")),
    SERVICES: ("trixie", ("etcd-server", "etcd-client", "mosquitto", "mosquitto-clients")),
}
"""The stand-in for python:3.13-slim, on which 0.5.0 builds, and the programs of the other two images."""
INDEX_PORT, MIRROR_PORT = 8000, 8001
PIP_CONF = f"[global]\nindex-url = http://172.17.0.1:{INDEX_PORT}\ntrusted-host = 172.17.0.1\n"
FILES = {
    DEBIAN: {
        "etc/pip.conf": PIP_CONF,
        "etc/apt/sources.list": f"deb [trusted=yes] http://172.17.0.1:{MIRROR_PORT} ./\n",
    },
    BASE: {
        "etc/pip.conf": PIP_CONF,
        "etc/ssl/certs/ca-certificates.crt": certifi.contents(),  # pip reads it in any case
    },
    SERVICES: {"mosquitto-no-auth.conf": "listener 1883\nallow_anonymous true\n"},
}
"""What they have beside packages: where to build from, and what eclipse-mosquitto brings along."""
CHANGES = {BASE: "ENV PATH=/usr/bin:/usr/sbin", SERVICES: 'CMD ["etcd"]', DEBIAN: 'CMD ["bash"]'}
CHANGES |= {PYTHON: 'CMD ["python3"]', NODE_JS: 'CMD ["node"]'}
GLIBC_MINOR_MAX = 41
"""Of Debian 13."""


def load(docker: list[str], names: Iterable[str], say: Say) -> None:
    """Import these images with the command ``docker``, if its engine lacks them. Raises NoPackages."""
    for name in names:
        if subprocess.run([*docker, "image", "inspect", name], capture_output=True).returncode == 0:
            continue
        say(f"importing the image {name}")
        with tempfile.TemporaryDirectory(dir=debian.cache()) as scratch:
            tree = _build_tree(name, Path(scratch, "root"), say)
            archive = subprocess.Popen(["tar", "-c", "-C", str(tree), "."], stdout=subprocess.PIPE)
            imported = [*docker, "import", "--change", CHANGES[name], "-", name]
            subprocess.run(imported, stdin=archive.stdout, stdout=subprocess.DEVNULL, check=True)
            archive.wait()


def _build_tree(name: str, scratch: Path, say: Say) -> Path:
    """Return the root folder of an image, which is in the cache or is ``scratch``. Raises NoPackages."""
    if name == PYTHON:
        subprocess.run(["cp", "--archive", _build_tree(DEBIAN, scratch, say), scratch], check=True)
    if name in FROM_CONDA:
        conda.install(FROM_CONDA[name], scratch)
        return scratch
    tree = mirror.prepare(say)[0] if name == DEBIAN else debian.tree(*TREES[name], say)
    for path, text in FILES[name].items():
        (tree / path).parent.mkdir(parents=True, exist_ok=True)
        (tree / path).write_text(text)
    return tree


def index(host: Host, say: Say) -> contextlib.AbstractContextManager[None]:
    """An index of the locked packages, which only containers of this engine reach."""
    return _served(host, wheels(say), INDEX_PORT)


def debian_mirror(host: Host, say: Say) -> contextlib.AbstractContextManager[None]:
    """The same for the packages of Debian that deploy/Dockerfile installs."""
    return _served(host, mirror.prepare(say)[1], MIRROR_PORT)


@contextlib.contextmanager
def _served(host: Host, folder: Path, port: int) -> Iterator[None]:
    command = [sys.executable, "-m", "http.server", "--directory", str(folder), str(port)]
    serving = subprocess.Popen(
        ["nsenter", f"--net=/proc/{host.pid}/ns/net", *command],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    try:
        yield
    finally:
        serving.kill()
        serving.wait()


def wheels(say: Say) -> Path:
    """A folder for each locked package, with its files for the base image. Raises NoPackages."""
    pythons = dict.fromkeys((RELEASE, *RELEASES_OF_THE_CLUSTER.values()), PYTHON_OF_RELEASES)
    pythons[""] = IMAGE_PYTHON
    locks = [(_locked_packages(commit, python), python) for commit, python in pythons.items()]
    name = hashlib.sha256(repr(locks).encode()).hexdigest()[:16]
    folder = debian.cache() / "wheels" / name
    if folder.exists():
        return folder
    say("downloading the locked packages")
    shutil.rmtree(folder.parent, ignore_errors=True)  # those of an older lock
    making = folder.with_name("making")
    for locked, python in locks:
        _download(locked, python, making)
    for wheel in list(making.iterdir()):
        project = re.sub(r"[-_.]+", "-", wheel.name.partition("-")[0]).lower()  # as PEP 503 has it
        (making / project).mkdir(exist_ok=True)
        wheel.rename(making / project / wheel.name)
    return making.rename(folder)


def _download(locked: str, python: str, folder: Path) -> None:
    wanted = ["--no-deps", "--require-hashes", "--requirement", "/dev/stdin", "--dest", str(folder)]
    fitting = ["--only-binary", ":all:", "--python-version", python]
    fitting += [f"--platform={tag}" for tag in _platforms()]
    command = [sys.executable, "-m", "pip", "download", *wanted, *fitting]
    done = subprocess.run(command, input=locked, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise NoPackages(f"pip cannot download the locked packages: {done.stderr.strip()}")


def _locked_packages(commit: str, python: str) -> str:
    """The requirements that the Dockerfile of a commit installs: Shoal's, and its choice from dev.lock.

    Without a commit, the files are those of the checkout.
    """

    def read(path: str) -> str:
        if not commit:
            return (ROOT / path).read_text()
        return subprocess.check_output(["git", "-C", ROOT, "show", f"{commit}:{path}"], text=True)

    locked = read("requirements/runtime.lock")
    for choice in re.findall(r"sed -En '(.*?)'", read("deploy/Dockerfile")):
        locked += subprocess.check_output(
            ["sed", "-En", choice], input=read("requirements/dev.lock"), text=True
        )
    return _apply_markers(locked, python)


def _apply_markers(locked: str, python: str) -> str:
    """Apply the lock's markers, because `pip download` would apply them to the Python that runs it."""
    versions = {"python_version": python, "python_full_version": f"{python}.0"}
    entries = re.findall(r"^([a-z]\S+)(?: ; (.*?))? \\\n((?: +--hash.*\n)+)", locked, re.M)
    return "".join(
        f"{pin} \\\n{hashes}"
        for pin, marker, hashes in entries
        if not marker or Marker(marker).evaluate(versions)
    )


def _platforms() -> Iterator[str]:
    machine = platform.machine()
    yield f"manylinux2014_{machine}"
    for minor in range(17, GLIBC_MINOR_MAX + 1):
        yield f"manylinux_2_{minor}_{machine}"
