"""Runs the container that fills a volume with a private copy.

A container has the rights of the project's containers, on whichever machine its host runs.
"""

import asyncio
import json
from collections.abc import Mapping, Sequence
from typing import Any

from shoal.docker.deployment.tracker import error_message, ok
from shoal.engines.live.testbed import LiveTestbed

POLL_S = 0.05
NO_ROOM = 28
"""The script's exit code for a full disk: the number of ENOSPC, which differs from the 1 of a failed cp."""
RESERVE_KB = 500 << 10
"""What a copy leaves free, or a tenth of the free space if that is less."""

FILL = f"""
size=$(du -sk /from 2>/dev/null | cut -f1) free=$(($(stat -f -c '%a * %S / 1024' /to)))
reserve=$((free / 10 < {RESERVE_KB} ? free / 10 : {RESERVE_KB}))
if [ "${{size:=0}}" -gt $((free - reserve)) ]; then echo "$size $free"; exit {NO_ROOM}; fi
grep -qv ' 1$' /proc/self/gid_map || owners=--no-preserve=ownership
if [ -e /from ]; then cp -a $owners /from/. /to || exit; fi
for part; do [ -e "/to/$part" ] || mkdir -p "/to/$part" || exit; done
echo "$size $free"
"""
"""Copies /from to /to, and prints the size and the free space in kB. Without subordinate ids, all is root's.

The arguments are the parts that services mount. Like the source of a bind mount, they may be missing.
"""


class CopyFailed(Exception):
    """A host could not work on a copy. The message is the error of the host or of the script."""


async def fill_volume(
    testbed: LiveTestbed,
    node: str,
    name: str,
    labels: Mapping[str, str],
    original: Sequence[Mapping[str, Any]],
    parts: Sequence[str],
) -> int:
    """Create a volume with the files that are mounted at /from, and return their size in bytes.

    Raises CopyFailed and OSError.
    """
    await request(testbed, node, "POST", "/volumes/create", {"Name": name, "Labels": labels})
    mounts = [*original, {"Type": "volume", "Source": name, "Target": "/to"}]
    body = {
        # The cp of BusyBox fills the holes of sparse files, but a guest has no other.
        "Image": "host:built-in" if testbed.mounts_real_files else "alpine:built-in",
        "Cmd": ["sh", "-c", FILL, "sh", *parts],
        "Env": ["LC_ALL=C"],
        "Tty": True,  # so that its log is plain text
        "HostConfig": {"Mounts": mounts, "NetworkMode": "none", "Runtime": "crun"},
    }
    path = f"/containers/{json.loads(await request(testbed, node, 'POST', '/containers/create', body))['Id']}"
    try:
        await request(testbed, node, "POST", f"{path}/start")
        # A large folder takes longer than a single request may.
        while (state := json.loads(await request(testbed, node, "GET", f"{path}/json"))["State"])["Running"]:  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)
        said = (await request(testbed, node, "GET", f"{path}/logs?stdout=1&stderr=1&tail=1")).strip()
    finally:
        await request(testbed, node, "DELETE", f"{path}?force=1")
    if state["ExitCode"] == NO_ROOM:
        size_mb, free_mb = (int(kilobytes) >> 10 for kilobytes in said.split())
        raise CopyFailed(
            f"it takes {size_mb} MB, which would fill the disk of {node}, where {free_mb} MB are free. "
            "Make room there, or set SHOAL_HOME to a folder on a larger disk"
        )
    if state["ExitCode"]:
        raise CopyFailed(said or f"the copying container has ended with code {state['ExitCode']}")
    return int(said.split()[0]) << 10


async def request(testbed: LiveTestbed, node: str, method: str, path: str, body: object = None) -> str:
    """Return a host's answer to a request. Raises CopyFailed and OSError."""
    if not ok(answer := await testbed.request(node, method, path, body)):
        raise CopyFailed(error_message(answer))
    return answer.text
