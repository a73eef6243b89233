"""Warns when a user's Python program gets the packages of Shoal's environment, and not those of her own.

Shoal never switches to another interpreter by itself. Programs that rely on its packages keep working, and
a project's folder cannot choose what runs on this machine.
"""

import os
import shlex
import sys
from collections.abc import Iterable
from importlib.machinery import PathFinder
from pathlib import Path

import msgspec

from shoal.system.advice.packages import PIPX_RECEIPT, UV_RECEIPT
from shoal.system.advice.python_imports import find_imports
from shoal.system.advice.suggestions import suggested_command
from shoal.system.linux.root_advice import is_in_image
from shoal.system.machine.installation import installed_path

PACKAGE = Path(__file__).parents[2]
EXAMPLES = Path(installed_path("examples"))
SITE_PACKAGES = Path(msgspec.__file__).parents[1]
"""Where Shoal's requirements are installed."""
PROJECT_ENVIRONMENTS = (".venv", "venv")
TEST_PACKAGES = frozenset({"pytest", "shoal"})
"""A test imports these, and often lies in the folder of its programs."""
OPTION = "to use your own, add --python {python}"
SETTING = 'to use your own, install Shoal beside them, or give the swarm settings={"python": "{python}"}'


def remedy_for_cluster(cluster: str | None = None) -> str:
    """Return the remedy for a cluster that has started already."""
    return f'to use your own, start the cluster with "{suggested_command("up --python {python}", cluster)}"'


def is_environment_made_for_shoal(prefix: Path | None = None) -> bool:
    """Return whether an environment, by default that of this process, exists only to run Shoal."""
    prefix = prefix or Path(sys.prefix)
    is_of_clone = prefix.resolve() == (PACKAGE.parent / ".venv").resolve()
    is_of_tool = (prefix / PIPX_RECEIPT).exists() or (prefix / UV_RECEIPT).exists()
    return is_of_clone or is_of_tool or is_in_image()


def find_users_environment(folders: Iterable[Path] = ()) -> Path | None:
    """Return the active environment, or else that of a project; None if the user has neither.

    A project's environment lies in the working directory, in one of ``folders``, or above them.
    """
    active = [os.environ.get("VIRTUAL_ENV")]
    if os.environ.get("CONDA_DEFAULT_ENV") != "base":  # conda activates that one in every shell
        active.append(os.environ.get("CONDA_PREFIX"))
    candidates = [Path(prefix) for prefix in active if prefix]
    for folder in (*(folder.absolute() for folder in folders), Path.cwd()):
        for place in (folder, *folder.parents):
            candidates += [place / name for name in PROJECT_ENVIRONMENTS]
            if os.path.exists(place / ".git") or place.parent == Path.home():
                break
    usable = (prefix for prefix in candidates if os.path.exists(prefix / "bin/python"))
    return next((prefix for prefix in usable if not is_environment_made_for_shoal(prefix)), None)


def is_example(path: Path) -> bool:
    """Return whether a file or folder is among Shoal's examples, which are written for its packages."""
    return path.resolve().is_relative_to(EXAMPLES.resolve())


def describe_borrowed_packages(
    commands: Iterable[str], sources: Iterable[Path], remedy: str, users_environment: Path | None = None
) -> str:
    """Return the warning for programs that run with Shoal's Python; "" if they need none.

    ``sources`` are the programs' files and folders. In ``remedy``, {python} is the user's interpreter.
    If she has another environment, she is warned whatever the programs seem to import.
    """
    if users_environment is not None and users_environment.resolve() == Path(sys.prefix).resolve():
        return ""
    imports = find_imports(commands, [source for source in sources if not is_example(source)])
    borrowed = ", ".join(sorted(filter(_is_installed_with_shoal, imports.names - TEST_PACKAGES)))
    if not (borrowed or users_environment) and imports.is_complete:
        return ""
    problem = f"your Python programs get {borrowed or 'their packages'} from Shoal's environment"
    python = ".venv/bin/python"
    if users_environment is not None:
        if users_environment.is_relative_to(Path.cwd()):
            users_environment = users_environment.relative_to(Path.cwd())
        problem += f", not from {users_environment}"
        python = shlex.quote(str(users_environment / "bin/python"))
    return f"{problem}: {remedy.replace('{python}', python)}"


def describe_imports_of_program(program: Path, remedy: str) -> str:
    """Return the warning for a single program, only if it imports a package of Shoal's environment."""
    if not describe_borrowed_packages((), [program], remedy):
        return ""
    return describe_borrowed_packages((), [program], remedy, find_users_environment([program.parent]))


def _is_installed_with_shoal(module: str) -> bool:
    """Return whether this Python would take a top-level module from SITE_PACKAGES. It is not imported."""
    if module in sys.stdlib_module_names or (spec := PathFinder.find_spec(module, sys.path)) is None:
        return False
    places = [spec.origin] if spec.origin else list(spec.submodule_search_locations or ())
    return any(Path(place).is_relative_to(SITE_PACKAGES) for place in places)
