"""Fetches the Python packages that a lab allows, once, and installs those of its tests.

pip runs on this machine, so it uses the teacher's own index, proxy and certificates. Without the
internet, it uses only those of her sources that are on this machine.
"""

import hashlib
import importlib.metadata
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path

import msgspec

from shoal.course.guest.local_sources import local_pip_environment
from shoal.course.guest.messages import TESTS_PYTHON, WHEELS
from shoal.course.guest.package_index import INSTALLERS
from shoal.course.lab import LabError
from shoal.course.loading.lab_files import project_name_of
from shoal.docker.deployment.commands import last_line
from shoal.engines.guest.archives import system
from shoal.engines.guest.archives.cpio import CachedArchive, CpioWriter, get_or_create_cached_archive
from shoal.engines.guest.kernel.build import CACHE
from shoal.engines.progress import Progress
from shoal.node.builtin_images.layers import build_folder_once, cache_key
from shoal.scenario.files.node_settings import has_internet

GLIBC_MINOR_MAX = 28
"""Wheels may need the glibc of Debian 10, on which the oldest images in use are based."""
OFFLINE = (
    "SHOAL_NODE_INTERNET is false, and neither the cache nor a source of pip on this machine has it. "
    "Grade once without that variable, or name a folder of wheels in PIP_FIND_LINKS"
)
REPORTERS = Path(__file__).parents[1] / "image" / "reporters"
_PIP = """
import ensurepip, glob, importlib.util, os, platform, runpy, sys, sysconfig
if version := sys.argv.pop(1):
    platform.python_version = lambda: version
    platform.python_version_tuple = lambda: tuple(version.split("."))
if not importlib.util.find_spec("pip"):
    folders = sysconfig.get_config_var("WHEEL_PKG_DIR") or "", os.path.join(ensurepip.__path__[0], "_bundled")
    for folder in filter(None, folders):
        sys.path += glob.glob(os.path.join(folder, "pip-*.whl"))
runpy.run_module("pip", run_name="__main__", alter_sys=True)
"""
"""Runs pip, also in an environment of uv, which has none.

With --python-version, pip still evaluates markers such as `python_version < "3.10"` for its own Python, and
so misses dependencies. The first argument is the version that the markers shall see.
"""


class PythonTarget(msgspec.Struct, frozen=True, order=True):
    """A Python 3 on x86-64 Linux, for which wheels are needed."""

    minor: int
    is_musl: bool = False

    @property
    def pip_options(self) -> list[str]:
        """The options that make pip choose wheels for this Python (PEP 600, PEP 656)."""
        # Down to glibc 2.5, the oldest that wheels name. pip adds the older aliases of manylinux2014 itself.
        platforms = [f"manylinux_2_{minor}" for minor in range(GLIBC_MINOR_MAX, 4, -1)] + ["manylinux2014"]
        if self.is_musl:
            platforms = ["musllinux_1_2", "musllinux_1_1"]
        return [f"--python-version=3.{self.minor}", *(f"--platform={name}_x86_64" for name in platforms)]


OWN_PYTHON = PythonTarget(sys.version_info.minor)


def fetch_wheels(requirements: Sequence[str], targets: Collection[PythonTarget], progress: Progress) -> Path:
    """Return a cached folder with the wheels of these requirements for each Python. Raises LabError.

    The requirements need not agree, and each has to exist only for one of the Pythons.
    """
    ordered, is_online = sorted(set(targets)), has_internet()

    def fetch(folder: Path) -> None:
        versions = ", ".join(dict.fromkeys(f"3.{target.minor}" for target in ordered))
        progress.log(f"Fetching the lab's packages for Python {versions}, once.")
        variables = os.environ if is_online else local_pip_environment(os.environ, _pip_configuration())
        failures = [_download(requirements, target, folder, variables) for target in ordered]
        for requirement in requirements:
            if all(requirement in failed for failed in failures):  # it may be published only as source
                if error := _run_pip("", variables, "wheel", f"--wheel-dir={folder}", "--", requirement):
                    raise LabError(
                        f'the package "{requirement}" cannot be fetched: {error if is_online else OFFLINE}'
                    )
                for target in ordered:
                    _download([requirement], target, folder, variables)
        for target in ordered:
            _download(INSTALLERS, target, folder, variables)

    key = hashlib.sha256(repr((sorted(requirements), ordered)).encode()).hexdigest()[:16]
    folder = CACHE / "lab-packages" / key
    if not (is_online or folder.is_dir()):  # local sources may lack wheels that a later run can fetch
        folder = folder.with_name(f"{key}-local")
    return build_folder_once(folder, fetch)


def _download(
    requirements: Sequence[str], target: PythonTarget, folder: Path, variables: Mapping[str, str]
) -> list[str]:
    """Download the wheels of requirements with their dependencies. Return the requirements that have none."""
    options = "--only-binary=:all:", f"--dest={folder}", f"--find-links={folder}", *target.pip_options
    if not _run_pip(f"3.{target.minor}.0", variables, "download", *options, "--", *requirements):
        return []
    if len(requirements) == 1:
        return list(requirements)
    # Versions that contradict each other usually stand side by side.
    halves = requirements[::2], requirements[1::2]
    return [failed for half in halves for failed in _download(half, target, folder, variables)]


def _call_pip(
    version: str, variables: Mapping[str, str], *arguments: str
) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-P", "-c", _PIP, version, "--disable-pip-version-check", "--no-input"]
    return subprocess.run(  # noqa: S603 - no shell
        [*command, *arguments], env=variables, capture_output=True, text=True, errors="replace", check=False
    )


def _run_pip(version: str, variables: Mapping[str, str], *arguments: str) -> str:
    """Run pip. Return its error, or "" if it has succeeded."""
    done = _call_pip(version, variables, *arguments)
    return last_line(done.stderr) or f"pip has exited with code {done.returncode}" if done.returncode else ""


def _pip_configuration() -> str:
    return _call_pip("", os.environ, "config", "list").stdout


def pack_wheels(folder: Path) -> CachedArchive:
    """Return the archive that brings a folder of ``fetch_wheels`` to a guest. Raises NodeError."""

    def write_archive(write: Callable[[bytes], object]) -> None:
        writer = CpioWriter(write)
        writer.add_file_or_folder(folder, WHEELS)
        writer.close()

    names = sorted(path.name for path in folder.iterdir())
    return get_or_create_cached_archive(folder.with_name(f"archive-{cache_key(names)}"), write_archive)


def pack_tests_python(requirements: Sequence[str], wheels: Path | None) -> CachedArchive:
    """Return the archive of a virtual environment for a lab's tests. Raises LabError, NodeError.

    It has the reporters, and of each package the version that ``requirements`` name first.
    """
    first: dict[str, str] = {}
    for requirement in requirements:
        first.setdefault(project_name_of(requirement), requirement)

    def write(root: Path) -> None:
        environment = root / TESTS_PYTHON.relative_to("/")
        (site := environment / f"lib/python3.{OWN_PYTHON.minor}/site-packages").mkdir(parents=True)
        (environment / "bin").mkdir()
        (environment / "pyvenv.cfg").write_text(f"home = /{system.PYTHON}/bin\n")
        for name in ("python", "python3"):
            (environment / "bin" / name).symlink_to(f"/{system.PYTHON}/bin/python3")
        if first:
            _install(list(first.values()), wheels, site)
            _write_console_scripts(site, environment / "bin")
        write_reporters(site)

    names = sorted(path.name for path in wheels.iterdir()) if wheels else []
    sources = [path.read_bytes() for path in (Path(__file__), *sorted(REPORTERS.glob("*.py")))]
    return system.pack_staged_folder(f"tests-{cache_key(sys.version, first, names, sources)}", write)


def write_reporters(site: Path) -> None:
    """Install the reporters in a folder of packages, so that each Python loads them at its start."""
    shutil.copytree(REPORTERS, site / "shoal_reporters", ignore=shutil.ignore_patterns("__pycache__"))
    (site / "shoal.pth").write_text("import shoal_reporters.reporter; shoal_reporters.reporter.install()\n")


def _install(requirements: Sequence[str], wheels: Path | None, site: Path) -> None:
    with tempfile.TemporaryDirectory(dir=site.parent) as target:
        options = "--no-index", f"--find-links={wheels}", f"--target={target}", "--no-compile"
        if error := _run_pip("", os.environ, "--isolated", "install", *options, "--", *requirements):
            raise LabError(
                f'the packages of the tests cannot be installed ({error}): list them under "tests"'
            )
        # Its scripts, and their checksums in RECORD, name the Python of this machine.
        shutil.copytree(target, site, dirs_exist_ok=True, ignore=shutil.ignore_patterns("RECORD"))
        shutil.rmtree(site / "bin", ignore_errors=True)


def _write_console_scripts(site: Path, folder: Path) -> None:
    for package in importlib.metadata.distributions(path=[str(site)]):
        for script in package.entry_points.select(group="console_scripts"):
            (folder / script.name).write_text(
                f"#!{TESTS_PYTHON}/bin/python\nimport sys, {script.module}\n"
                f"sys.exit(sys.modules[{script.module!r}].{script.attr}())\n"
            )
