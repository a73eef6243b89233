"""Brings Shoal's plugins to Python and Node.js in the user's command, and reads what they have seen.

Only PYTHONPATH leads to the plugins for Python, and files there load them. So a command that sets its own
PYTHONPATH merely runs without them, whereas a name in PYTEST_PLUGINS would make it fail.
"""

import itertools
import json
import os
import tempfile
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

from shoal.docker.deployment.tracker import DockerClient
from shoal.trial.stage.plugins.inside.log import LOG_FILE, VARIABLE
from shoal.trial.stage.plugins.reports import PluginReport, parse_report

FOLDER_VARIABLE = "SHOAL_TRY_PLUGINS"
MOUNTED = "/.shoal-try"
"""The plugins' folder in a container that the tests create."""
COPIED = "/dev/shm/shoal-try"  # noqa: S108 - every user can write there, even in a read-only container
"""Their folder in a service's container."""
BYTES_MAX = 16 << 20
"""The user's tests write the log, so it can have any size. Only its beginning is read."""
SILENT_PASSES_MAX = 2
"""A service gets no more plugins once they have seen nothing in so many passes. Each run pays two execs."""
_PACKAGE, _METADATA, _SCRIPT = "shoal_try", "shoal_try-1.dist-info", "shoal-try.cjs"
_WRITE_FILES = f"""mkdir -p "$0/{_PACKAGE}" "$0/{_METADATA}" && cd "$0" || exit
while [ $# -gt 0 ]; do printf %s "$2" >"$1" || exit; shift 2; done; chmod -R a+rX .; chmod 666 {LOG_FILE}"""


@cache
def _plugin_files() -> dict[str, str]:
    sources = Path(__file__).with_name("inside")
    modules = {f"{_PACKAGE}/{file.name}": file.read_text() for file in sources.glob("*.py")}
    return {
        "sitecustomize.py": modules.pop(f"{_PACKAGE}/at_start.py"),
        **modules,
        f"{_METADATA}/METADATA": "Metadata-Version: 2.1\nName: shoal-try\nVersion: 1\n",
        f"{_METADATA}/entry_points.txt": f"[pytest11]\nshoal_try = {_PACKAGE}.for_pytest\n",
        # No folders, so that a container's user leaves no file that only she can remove.
        **dict.fromkeys(("__pycache__", f"{_PACKAGE}/__pycache__"), ""),
        _SCRIPT: (sources / "for_node.js").read_text(),
        LOG_FILE: "",
    }


@contextmanager
def temporary_plugin_link(parent: Path | None = None) -> Iterator[PluginLink]:
    """Provide the plugins in a temporary folder."""
    with tempfile.TemporaryDirectory(prefix="shoal-try-", dir=parent, ignore_cleanup_errors=True) as private:
        folder = Path(private, "plugin")
        for name, text in _plugin_files().items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        for path in (folder, *folder.rglob("*")):
            path.chmod(0o755 if path.is_dir() else 0o666 if path.name == LOG_FILE else 0o644)
        yield PluginLink(folder)


class PluginLink:
    """The plugins of one stage. They are in the tests' environment only from ``begin_run`` to ``end_run``."""

    def __init__(self, folder: Path) -> None:
        self._log, self._folder = folder / LOG_FILE, str(folder)
        self._wanted: str | None = None
        self._prepared: list[str] = []
        """The containers of services that have the plugins in this run."""
        self._silent_passes: Counter[str] = Counter()
        self.container_mounts: Sequence[Mapping[str, Any]] = (
            # This machine runs the plugins and empties the log, so a container must not replace either.
            {"Type": "bind", "Source": self._folder, "Target": MOUNTED, "ReadOnly": True},
            {"Type": "bind", "Source": str(self._log), "Target": f"{MOUNTED}/{LOG_FILE}"},
        )
        """The mounts for a container that the tests create, in the form of the Engine API."""

    def container_variables(self, environment: Sequence[str], container: str = "") -> dict[str, str]:
        """Return further variables for a process of the tests, given its NAME=VALUE so far.

        It runs in the ``container`` of a service, or with "" in a container that the tests create.
        """
        if container and container not in self._prepared:
            return {}
        variables = dict(entry.partition("=")[::2] for entry in environment)
        return self._variables(variables, COPIED if container else MOUNTED)

    async def variables_of_command(self, docker: DockerClient, container: str) -> dict[str, str]:
        """Return further variables for the user's command in a container, or with "" on this machine."""
        if not container:
            return self._variables(os.environ, self._folder)
        if container not in self._prepared:
            return {}
        shown = await docker.try_inspect(container)
        environment = shown.config.env if shown else None
        return self.container_variables(environment or (), container)

    def _variables(self, earlier: Mapping[str, str], folder: str) -> dict[str, str]:
        if self._wanted is None:
            return {}
        # Compose can pass these variables on from this machine, and Node.js fails on a missing file.
        node_options = earlier.get("NODE_OPTIONS", "").replace(_requiring(self._folder), "")
        return {
            "PYTHONPATH": ":".join(filter(None, (earlier.get("PYTHONPATH"), folder))),
            "NODE_OPTIONS": f"{node_options} {_requiring(folder)}".strip(),
            VARIABLE: self._wanted,
            FOLDER_VARIABLE: folder,
        }

    async def begin_run(self, docker: DockerClient, containers: Sequence[str], only: Sequence[str]) -> None:
        """Have only some tests run, or with none all. They may run in these containers of services."""
        self._wanted, self._prepared = json.dumps(list(only)), []
        with suppress(OSError):  # the tests may have removed it
            self._log.write_bytes(b"")
        command = "sh", "-c", _WRITE_FILES, COPIED, *itertools.chain(*_plugin_files().items())
        for container in containers:
            is_worth_it = self._silent_passes[container] < SILENT_PASSES_MAX
            if is_worth_it and (await docker.execute(container, command, is_own=True)).code == 0:
                self._prepared.append(container)

    async def end_run(self, docker: DockerClient, origin: float, *, has_passed: bool) -> PluginReport:
        """Return what the plugins have seen, in seconds since ``origin`` on the machine's monotonic clock.

        ``has_passed`` says that all tests have run and passed.
        """
        self._wanted, lines = None, []
        with suppress(OSError), self._log.open("rb") as file:
            lines += file.read(BYTES_MAX).splitlines()
        for container in self._prepared:
            command = "head", "-c", str(BYTES_MAX), f"{COPIED}/{LOG_FILE}"
            if (outcome := await docker.execute(container, command, is_own=True)).code == 0:
                lines += outcome.streams[0].encode(errors="replace").splitlines()
                self._silent_passes[container] += has_passed and not outcome.streams[0]
        return parse_report(lines, origin)


def without_plugins(variables: Mapping[str, str]) -> dict[str, str]:
    """Return the environment that a process of the tests would have had without the plugins."""
    plain = {name: value for name, value in variables.items() if name not in (VARIABLE, FOLDER_VARIABLE)}
    if folder := variables.get(FOLDER_VARIABLE):
        for name, added, separator in (
            ("PYTHONPATH", folder, ":"),
            ("NODE_OPTIONS", _requiring(folder), " "),
        ):
            if added in plain.get(name, ""):
                rest = plain.pop(name).replace(f"{separator}{added}", "").replace(added, "")
                plain |= {name: rest} if rest else {}
    return plain


def _requiring(folder: str) -> str:
    """Return the option that loads the plugin into Node.js, which knows quotes only since version 12."""
    path = f"{folder}/{_SCRIPT}"
    return f"--require {json.dumps(path, ensure_ascii=False) if ' ' in path else path}"
