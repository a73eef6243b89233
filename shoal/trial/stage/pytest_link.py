"""Brings Shoal's plugin (inside_pytest.py) to the pytest in the user's command, and reads what it has seen.

Only PYTHONPATH leads to the plugin, and an entry point there loads it. So a command that sets its own
PYTHONPATH merely runs without the plugin, whereas a name in PYTEST_PLUGINS would make it fail.
"""

from __future__ import annotations

import itertools
import json
import os
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import msgspec

from shoal.scenario.docker.client import DockerClient, ok
from shoal.trial.evidence.timeline import TimedTest, Timeline

VARIABLE, TIMES_FILE = "SHOAL_TRY_TESTS", "times"
"""The plugin has the same names. It cannot be imported here, because Shoal does not need pytest."""
MOUNTED = "/.shoal-try"
"""The plugin's folder in a container that the tests create."""
COPIED = "/dev/shm/shoal-try"  # noqa: S108 - every user can write there, even in a read-only container
"""Its folder in a service's container."""
BYTES_MAX = 16 << 20
_MODULE, _METADATA = "shoal_try_plugin", "shoal_try_plugin-1.dist-info"
_WRITE_FILES = f"""mkdir -p "$0/{_METADATA}" && cd "$0" || exit
while [ $# -gt 0 ]; do printf %s "$2" >"$1" || exit; shift 2; done; chmod -R a+rX .; chmod 666 {TIMES_FILE}"""


class _Session(msgspec.Struct):
    began: float
    ended: float
    tests: list[TimedTest]


def _plugin_files() -> dict[str, str]:
    return {
        f"{_MODULE}.py": Path(__file__).with_name("inside_pytest.py").read_text(),
        f"{_METADATA}/METADATA": "Metadata-Version: 2.1\nName: shoal-try-plugin\nVersion: 1\n",
        f"{_METADATA}/entry_points.txt": f"[pytest11]\nshoal_try = {_MODULE}\n",
        "__pycache__": "",  # no folder, so that a container's user leaves no file that only she can remove
        TIMES_FILE: "",
    }


@contextmanager
def temporary_pytest_link(root: str = "/") -> Iterator[PytestLink]:
    """Provide the plugin in a temporary folder, for tests that see the folder ``root`` as their `/`."""
    parent = Path(root, os.path.realpath(tempfile.gettempdir()).lstrip("/"))
    with tempfile.TemporaryDirectory(prefix="shoal-try-", dir=parent, ignore_cleanup_errors=True) as private:
        folder = Path(private, "plugin")
        (folder / _METADATA).mkdir(parents=True)
        for name, text in _plugin_files().items():
            (folder / name).write_text(text)
        for path in (folder, *folder.rglob("*")):
            path.chmod(0o755 if path.is_dir() else 0o666 if path.name == TIMES_FILE else 0o644)
        yield PytestLink(folder, f"/{folder.relative_to(root)}")


class PytestLink:
    """The plugin of one stage. It is in the tests' environment only from ``begin_run`` to ``end_run``."""

    def __init__(self, folder: Path, path_for_tests: str) -> None:
        self._times, self._path_for_tests = folder / TIMES_FILE, path_for_tests
        self._wanted: str | None = None
        self.container_mounts: Sequence[Mapping[str, Any]] = (
            {"Type": "bind", "Source": path_for_tests, "Target": MOUNTED},
        )
        """The mounts for a container that the tests create, in the form of the Engine API."""

    def container_variables(self, environment: Sequence[str]) -> dict[str, str]:
        """Return further variables for a process of the tests in a container, given its NAME=VALUE so far."""
        path = dict(entry.partition("=")[::2] for entry in environment).get("PYTHONPATH")
        return self._variables(path, MOUNTED, COPIED)

    async def variables_of_command(self, docker: DockerClient, container: str) -> dict[str, str]:
        """Return further variables for the user's command in a container, or with "" on this machine."""
        if not container:
            return self._variables(os.environ.get("PYTHONPATH"), self._path_for_tests)
        answer = await docker.send_container_request(container, "GET", "/json")
        return self.container_variables(json.loads(answer.text)["Config"]["Env"] or ()) if ok(answer) else {}

    def _variables(self, path: str | None, *folders: str) -> dict[str, str]:
        if self._wanted is None:
            return {}
        return {"PYTHONPATH": ":".join(filter(None, (path, *folders))), VARIABLE: self._wanted}

    async def begin_run(self, docker: DockerClient, containers: Sequence[str], only: Sequence[str]) -> None:
        """Have pytest run only some tests, or with none all. It may run in these containers of services."""
        self._wanted = json.dumps(list(only))
        with suppress(OSError):  # the tests may have emptied the temporary folder
            self._times.write_bytes(b"")
        for container in containers:
            files = itertools.chain(*_plugin_files().items())
            await docker.execute(container, ("sh", "-c", _WRITE_FILES, COPIED, *files), is_own=True)

    async def end_run(self, docker: DockerClient, containers: Sequence[str], origin: float) -> Timeline:
        """Return when each test has run, in seconds since ``origin`` on the machine's monotonic clock."""
        self._wanted, lines = None, []
        with suppress(OSError), self._times.open("rb") as file:
            lines += file.read(BYTES_MAX).splitlines()
        for container in containers:
            command = "head", "-c", str(BYTES_MAX), f"{COPIED}/{TIMES_FILE}"
            if (outcome := await docker.execute(container, command, is_own=True)).code == 0:
                lines += outcome.streams[0].encode(errors="replace").splitlines()
        return parse_timeline(lines, origin)


def parse_timeline(lines: Sequence[bytes], origin: float) -> Timeline:
    """Read the plugin's line for each session. Tests that overlap say nothing about the cause of a call."""
    try:
        sessions = [msgspec.json.decode(line, type=_Session) for line in lines]
    except msgspec.DecodeError:
        return Timeline()
    tests = sorted(
        (test.shifted(-origin) for session in sessions for test in session.tests), key=lambda test: test.began
    )
    if any(later.began < test.ended for test, later in itertools.pairwise(tests)):
        return Timeline()
    return Timeline(tests, [(session.began - origin, session.ended - origin) for session in sessions])
