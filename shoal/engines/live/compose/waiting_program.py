"""Replaces the program of a Compose service by one that only waits, and that runs in every image."""

import functools
from pathlib import Path
from typing import Any

from shoal.docker.compose.placed import without_keys
from shoal.docker.compose.program.project_files import run_command
from shoal.node.builtin_images.programs import LIBRARY, DebianPackageCache, find_busybox
from shoal.node.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.errors import Unavailable
from shoal.testbed.interface import Unsupported

FOLDER = "/.shoal"
_WAIT = "trap 'exit 0' TERM; \"$@\" sleep 2147483647 & wait"
"""While the shell waits, it reaps the orphans that tests leave."""


def idle_definition(service: dict[str, Any]) -> dict[str, Any]:
    """Return the definition of a service with a waiting BusyBox as its program. Raises Unsupported."""
    files, busybox = _busybox()
    mounts = [
        {"type": "bind", "source": str(file), "target": f"{FOLDER}/{name}", "read_only": True}
        for name, file in files.items()
    ]
    # As under `docker compose run`, no pre_start hook runs. It would inherit the waiting program.
    return without_keys(service, "pre_start") | {
        "entrypoint": [*busybox, "sh", "-c", _WAIT.replace("$", "$$"), "sh"],
        "command": busybox,
        "healthcheck": {"disable": True},
        "volumes": [*service.get("volumes", ()), *mounts],
    }


@functools.cache
def _busybox() -> tuple[dict[str, Path], list[str]]:
    """Return the files of BusyBox by name, and the command that runs it from FOLDER."""
    try:
        program = find_busybox(DebianPackageCache(IMAGES_CACHE)).path
    except Unavailable as error:
        raise Unsupported(f"a service cannot wait for its tests: {error}") from None
    files, loader = {"busybox": program}, []
    for name, path in LIBRARY.findall(run_command("ldd", str(program)).stdout):
        files[Path(name or path).name] = Path(path)
        if not name or name.startswith("/"):
            loader = [f"{FOLDER}/{Path(name or path).name}", "--library-path", FOLDER]
    return files, [*loader, f"{FOLDER}/busybox"]
