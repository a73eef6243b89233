"""Lays out the image "python" as the official one is: Python, pip and what pip installs are in /usr/local.

/usr/local is a virtual environment. So pip never takes it for "externally managed", and changes nothing
outside it. The packages of the user's interpreter come after it on the module path, and count as installed.

Dockerfiles copy /usr/local from stage to stage. So no file in it names a path of the user's environment,
which is different in a guest: symlinks lead there through /tools.
"""

import os
import zipfile
from functools import partial
from pathlib import Path

from shoal.system.advice.packages import install_command

from .commands import SYSTEM_PATH, output_of
from .interpreter import PythonInterpreter
from .layers import build_folder_once, cache_key, write_executable

PREFIX = "/usr/local"
PIP_FOLDER = "/tools/pip"
"""Has pip and setuptools, if the user's interpreter lacks them."""

SCRIPT = """\
#!/usr/local/bin/python3
import sys
from {module} import {first_name}
if __name__ == "__main__":
    sys.exit({function}())
"""
NO_PIP = """\
#!/bin/sh
echo 'The Python of this built-in image has neither pip nor ensurepip. On its machine, {remedy}' >&2
exit 1
"""
USER_SITE_FIRST = (
    "import os, site, sys; user = site.getusersitepackages(); "
    "sys.flags.no_user_site or not os.path.isdir(user) or (user in sys.path and sys.path.remove(user)) "
    "or sys.path.insert(sys.path.index({packages!r}), user)"
)
"""A line of a .pth file. In a virtual environment, the packages of `pip install --user` would come last."""
NO_BASE_PACKAGES = (
    "import site, sys; site.PREFIXES.clear(); "
    "unwanted = set(site.getsitepackages([sys.base_prefix])) - set({wanted!r}); "
    "list(map(sys.path.remove, unwanted.intersection(sys.path)))"
)
"""pip allows `--user` only if the base installation's packages are included. This line takes that back.

From Python 3.15 on, all folders are on the path before such a line runs (PEP 829), so it also removes them.
"""


def python_environment(python: PythonInterpreter) -> tuple[str, ...]:
    """Return the environment variables of the image."""
    folders = ["/usr/local/sbin", "/usr/local/bin", "/tools/bin", str(python.executable.parent)]
    return (f"PATH={':'.join(dict.fromkeys([*folders, *SYSTEM_PATH.split(':')]))}",)


def write_python(python: PythonInterpreter, new: Path) -> None:
    """Add Python, its commands and the way to its packages to the image that is being built in ``new``."""
    for name in ("tools/bin", "usr/local/bin"):
        (new / name).mkdir(parents=True, exist_ok=True)
    # A later stage copies this after `pip install --user`, which makes nothing if the machine has it all.
    (new / "root/.local").mkdir(parents=True, exist_ok=True)
    _write_links_to_interpreter(python, new / "tools/bin")
    _write_environment(python, new)
    _write_commands(python, new)


def _write_links_to_interpreter(python: PythonInterpreter, folder: Path) -> None:
    """Provide "python" and "python3" for a container in which a mount hides /usr/local.

    No symlink is made if the interpreter's own directory already provides the command, as a venv does,
    because Python would not find the venv's packages through the symlink.
    """
    for name in ("python", "python3"):
        if python.executable.with_name(name).resolve() != python.executable.resolve():
            (folder / name).symlink_to(python.executable)


def _write_environment(python: PythonInterpreter, new: Path) -> None:
    packages = f"{PREFIX}/lib/python{python.version}/site-packages"
    Path(f"{new}{packages}").mkdir(parents=True, exist_ok=True)
    settings = f"home = {python.home}\ninclude-system-site-packages = true\n"
    Path(f"{new}{PREFIX}/pyvenv.cfg").write_text(settings)
    others = [folder for folder in python.package_folders if folder != packages]
    lines = [
        NO_BASE_PACKAGES.format(wanted=[packages, *others]),
        USER_SITE_FIRST.format(packages=packages),
        *others,  # as plain lines, which pip leaves out when it builds a package in isolation
        *(f"import site; site.addsitedir({folder!r})" for folder in others if folder.endswith("-packages")),
        *([PIP_FOLDER] if python.wheels else []),
    ]
    (new / "tools/machine.pth").write_text("".join(f"{line}\n" for line in lines))
    Path(f"{new}{packages}/zz-machine.pth").symlink_to("/tools/machine.pth")  # they are read by name


def _write_commands(python: PythonInterpreter, new: Path) -> None:
    """Fill /usr/local/bin. Scripts are written anew, so that they find what pip installs later."""
    folder, real = Path(f"{new}{PREFIX}/bin"), python.executable.resolve()
    names = {"python", "python3", f"python{python.version}"}
    for name in names:
        if Path(PREFIX, "bin", name) != real:
            (folder / name).symlink_to(real)
    scripts = dict(python.scripts)
    for name in ("pip", "pip3", f"pip{python.version}"):
        if python.has_pip:
            scripts[name] = "pip._internal.cli.main:main"
        else:
            write_executable(folder / name, NO_PIP.format(remedy=install_command("python3-venv")))
            names.add(name)
    for name in scripts.keys() - names:
        module, _, function = scripts[name].partition(":")
        text = SCRIPT.format(module=module, first_name=function.partition(".")[0], function=function)
        write_executable(folder / name, text)
    (new / "tools/environment").symlink_to(python.executable.parent)
    for name in {*other_programs(python)} - names - scripts.keys():
        (folder / name).symlink_to(f"/tools/environment/{name}")


def other_programs(python: PythonInterpreter) -> list[str]:
    """Return the programs beside the interpreter, such as ruff, unless they are on the usual PATH anyway."""
    folder = python.executable.parent
    if str(folder) in SYSTEM_PATH.split(":"):
        return []
    return sorted(path.name for path in folder.iterdir() if os.access(path, os.X_OK))


def pip_layer(python: PythonInterpreter, cache: Path) -> Path | None:
    """Return the cached layer with what ensurepip would add to the interpreter; None if that is nothing.

    It has the same name in a guest, which therefore need not build it again. Raises Failed or Unavailable.
    """
    if not python.wheels:
        return None
    key = cache_key(python.version, [(wheel.name, wheel.stat().st_size) for wheel in python.wheels])
    return build_folder_once(cache / f"pip-{key}", partial(_unpack_wheels, python))


def _unpack_wheels(python: PythonInterpreter, new: Path) -> None:
    folder = f"{new}{PIP_FOLDER}"
    for wheel in python.wheels:
        with zipfile.ZipFile(wheel) as archive:
            archive.extractall(folder)
    # Otherwise each container that runs pip would compile it, and keep the result among its changes.
    compile_all = ("-I", "-W", "ignore", "-m", "compileall", "-qq", "-d", PIP_FOLDER, folder)
    output_of(python.executable, *compile_all, variables={"SOURCE_DATE_EPOCH": "1"})  # hashes, not times
