"""Builds the shell commands that Shoal suggests to the user: ready to paste, and for the right cluster.

The commands depend on the user's PATH, working directory and environment variables. So use this module only
in processes that were started from the user's shell.
"""

import os
import shlex
import sys
from pathlib import Path

from shoal.system.machine.architecture import why_no_guest_kernel

DEFAULT_CLUSTER = "default"
CLUSTER_VARIABLE = "SHOAL_CLUSTER"
"""The environment variable that sets the default for --name."""
STUDENT_FILE = "student.yaml"
"""Marks the folder of a lab. Its line "cluster: NAME" sets the default for --name there."""
DEFAULT_CERTIFICATES = "certificates"
CERTIFICATES_VARIABLE = "SHOAL_CERTIFICATES"
"""The environment variable that sets the default for --directory of `shoal certs`."""

SCRIPT = Path(sys.executable).with_name("shoal")
"""The path of the `shoal` command that pip installs."""


def default_cluster() -> str:
    """Return the cluster that commands use without --name and its variable: in a lab's folder, the lab's."""
    try:
        lines = Path(STUDENT_FILE).read_text("utf-8", "replace").splitlines()
    except OSError:
        return DEFAULT_CLUSTER
    names = (line.removeprefix("cluster:").strip() for line in lines if line.startswith("cluster:"))
    return next(names, DEFAULT_CLUSTER)


def suggested_command(words: str, cluster: str | None = None) -> str:
    """Return the command line `shoal WORDS` to suggest to the user, with `--name CLUSTER` if necessary.

    Leave ``cluster`` as None for subcommands that have no --name option.
    """
    option = (
        ""
        if cluster is None
        else _option_unless_default("--name", cluster, CLUSTER_VARIABLE, default_cluster())
    )
    return f"{shoal_executable()} {words}{option}"


def suggested_certs_command(words: str, directory: Path) -> str:
    """Return a `shoal certs WORDS` command line to suggest to the user, with `-C DIRECTORY` if necessary."""
    option = _option_unless_default("-C", str(directory), CERTIFICATES_VARIABLE, DEFAULT_CERTIFICATES)
    return f"{shoal_executable()} certs {words}{option}"


def real_programs_switch() -> str:
    """Return what makes a simulated scenario run real programs on this machine: an option or a command."""
    return f'"{suggested_command("play")}"' if why_no_guest_kernel() else "--guest"


def docker_env_command(node: str, cluster: str) -> str:
    """Return the shell command that points the docker CLI at a node."""
    return f'eval "$({suggested_command(f"env {node}", cluster)})"'


def shoal_executable() -> str:
    """Return the name or path by which the user's shell can run this `shoal`."""
    if is_shoal_on_path():
        return "shoal"
    here = Path.cwd()
    return shlex.quote(str(SCRIPT.relative_to(here) if SCRIPT.is_relative_to(here) else SCRIPT))


def is_shoal_on_path() -> bool:
    """Return whether typing `shoal` in the user's shell runs this installation of Shoal.

    Also return True if this installation has no `shoal` executable that could be put on PATH.
    """
    # Nearly every command asks. shutil.which would load three libraries of compression for it.
    candidates = (os.path.join(folder, "shoal") for folder in os.get_exec_path())
    found = next((path for path in candidates if os.path.isfile(path) and os.access(path, os.X_OK)), None)
    return not SCRIPT.exists() or (found is not None and os.path.samefile(found, SCRIPT))


def export_path_command() -> str:
    """Return the shell command that puts this `shoal` on PATH."""
    return f'export PATH={shlex.quote(str(SCRIPT.parent))}:"$PATH"'


def _option_unless_default(option: str, value: str, variable: str, default: str) -> str:
    """Return " OPTION VALUE" to append to a suggested command, or "" if the option can be omitted.

    It can be omitted if ``value`` is the default and the environment ``variable`` does not override it.
    """
    is_usual = value == default == (os.environ.get(variable) or default)
    return "" if is_usual else f" {option} {shlex.quote(value)}"
