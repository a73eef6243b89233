"""Finds the directories that a container must mount to run a Python interpreter of this machine.

These are the virtual environment, the Python installation on which it is based, and the sources of editable
packages. All are mounted at the same paths as on the machine, because they refer to each other by path.
"""

import json
import os
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from ..errors import TimedOut, Unavailable
from .commands import output_of
from .machine import PROGRAM_FOLDERS

PROBE = """
import glob, importlib.util, json, os, re, sys, sysconfig
from urllib.parse import unquote, urlparse
try:
    from importlib.metadata import distributions
except ImportError:
    distributions = list
paths = [path for path in sys.path if os.path.isdir(path)]
editable, scripts = [], {}
for package in distributions():
    origin = json.loads(package.read_text("direct_url.json") or "{}")
    if origin.get("dir_info", {}).get("editable"):
        editable.append(unquote(urlparse(origin["url"]).path))
    for point in package.entry_points:
        target = re.match(r"[\\w.]+:[\\w.]+", point.value.replace(" ", ""))
        if point.group == "console_scripts" and target and re.fullmatch(r"\\w[\\w.+-]*", point.name):
            scripts.setdefault(point.name, target.group())
library = sysconfig.get_path("stdlib")
wheels = []
for name in ("pip", "setuptools") if sys.version_info < (3, 12) else ("pip",):
    places = [sysconfig.get_config_var("WHEEL_PKG_DIR"), library + "/ensurepip/_bundled"]
    found = [sorted(glob.glob(glob.escape(place) + "/" + name + "-*.whl")) for place in places if place]
    if not importlib.util.find_spec(name):
        wheels += [names[-1] for names in found if names][:1]
is_environment = sys.prefix != sys.base_prefix
real = os.path.realpath(sys.executable)
print(json.dumps({
    "executable": sys.executable if is_environment else real,
    "home": getattr(sys, "_home", None) or os.path.dirname(real),
    "version": "%d.%d" % sys.version_info[:2],
    "folders": [sys.prefix, sys.base_prefix, sys.exec_prefix] + editable,
    "paths": paths,
    "packages": [path for path in paths if path != library and not path.endswith("/lib-dynload")],
    "editable": sorted(set(editable)),
    "scripts": sorted(scripts.items()),
    "wheels": wheels,
    "has_pip": bool(importlib.util.find_spec("pip")) or any("/pip-" in wheel for wheel in wheels),
}))
"""
"""Runs in the user's interpreter, which may be as old as Python 3.6."""


@dataclass(frozen=True, slots=True)
class PythonInterpreter:
    """A Python interpreter, and the directories that it needs in a container."""

    executable: Path
    folders: tuple[Path, ...]
    """The directories that it reads outside /usr and /opt. None contains another."""
    home: str
    """The directory of the interpreter on which a virtual environment is based, as in pyvenv.cfg."""
    version: str
    """Such as "3.11"."""
    package_folders: tuple[str, ...]
    """Its module path, without the standard library."""
    scripts: tuple[tuple[str, str], ...]
    """The commands of its packages, each with its MODULE:FUNCTION."""
    wheels: tuple[Path, ...]
    """The wheels of ensurepip, for those of pip and setuptools that it lacks."""
    has_pip: bool
    """Whether pip is installed, or among the wheels."""
    editable: tuple[Path, ...] = ()
    """The projects that are installed with `pip install --editable`."""


_known: dict[Path, tuple[Sequence[tuple[Path, int]], PythonInterpreter]] = {}
"""Cache of probed interpreters, with the mtimes of their sys.path directories at the time."""


def probe_interpreter(path: Path) -> PythonInterpreter:
    """Run a Python interpreter to find out which directories it needs in a container.

    The result is cached until the interpreter's packages change. Raises Unavailable.
    """
    path = Path(os.path.abspath(path))  # not resolve(): Python finds its venv by the symlink's path
    times, known = _known.get(path, ((), None))
    if known is not None and times == _modification_times(folder for folder, _ in times):
        return known
    try:
        found = json.loads(output_of(path, "-E", "-c", PROBE))
    except TimedOut:
        raise
    except (Unavailable, ValueError) as error:
        raise Unavailable(f"this Python does not run: {error}. Name another with --python") from None
    executable, paths = Path(found["executable"]), found["paths"]
    needed = [Path(folder) for folder in (*found["folders"], *paths, executable.resolve().parent)]
    probed = PythonInterpreter(
        executable,
        _folders_to_mount(needed),
        home=found["home"],
        version=found["version"],
        package_folders=tuple(found["packages"]),
        scripts=tuple(map(tuple, found["scripts"])),
        wheels=tuple(map(Path, found["wheels"])),
        has_pip=found["has_pip"],
        editable=tuple(map(Path, found["editable"])),
    )
    _known[path] = _modification_times(map(Path, paths)), probed
    return probed


def _modification_times(folders: Iterable[Path]) -> Sequence[tuple[Path, int]]:
    return [(folder, folder.stat().st_mtime_ns) for folder in folders if folder.is_dir()]


def _folders_to_mount(folders: Sequence[Path]) -> tuple[Path, ...]:
    """Reduce the directories that Python needs to the list of directories to bind-mount.

    A directory is left out if it is inside another of them, or inside a system folder such as /usr, which is
    mounted anyway. Raises Unavailable if a directory contains the user's home.
    """
    system = [Path("/", name) for name in PROGRAM_FOLDERS]
    kept: list[Path] = []
    for folder in sorted({*folders, *(folder.resolve() for folder in folders)}):
        if any(folder.is_relative_to(outer) for outer in (*system, *kept)):
            continue
        if Path.home().is_relative_to(folder):
            raise Unavailable(
                f"this Python needs all of {folder}, which containers must not see: "
                "make an environment in a folder of its own (python3 -m venv .venv) and name it with --python"
            )
        kept.append(folder)
    return tuple(kept)
