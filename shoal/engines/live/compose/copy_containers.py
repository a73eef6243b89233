"""Runs the container that fills a volume with a private copy.

A container has the rights of the project's containers, on whichever machine its host runs.
"""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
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
    await send(testbed, node, api.volumes.create(name, labels))
    mounts = [*original, {"Type": "volume", "Source": name, "Target": "/to"}]
    body = {
        # The cp of BusyBox fills the holes of sparse files, but a guest has no other.
        "Image": "host:built-in" if testbed.mounts_real_files else "alpine:built-in",
        "Cmd": ["sh", "-c", FILL, "sh", *parts],
        "Env": ["LC_ALL=C"],
        "Tty": True,  # so that its log is plain text
        "HostConfig": {"Mounts": mounts, "NetworkMode": "none", "Runtime": "crun"},
    }
    identity = (await send(testbed, node, api.containers.create(body))).id
    try:
        await send(testbed, node, api.containers.start(identity))
        # A large folder takes longer than a single request may.
        while (state := (await send(testbed, node, api.containers.inspect(identity))).state).running:  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)
        said = (await send(testbed, node, api.containers.logs(identity, tail=1, tty=True))).strip()
    finally:
        await send(testbed, node, api.containers.remove(identity, force=True))
    if state.exit_code == NO_ROOM:
        size_mb, free_mb = (int(kilobytes) >> 10 for kilobytes in said.split())
        raise CopyFailed(
            f"it takes {size_mb} MB, which would fill the disk of {node}, where {free_mb} MB are free. "
            "Make room there, or set SHOAL_HOME to a folder on a larger disk"
        )
    if state.exit_code:
        raise CopyFailed(said or f"the copying container has ended with code {state.exit_code}")
    return int(said.split()[0]) << 10


async def send[Result](testbed: LiveTestbed, node: str, call: api.Call[Result]) -> Result:
    """Return the result of a call. Raises CopyFailed and OSError."""
    try:
        return await api.send(testbed, node, call)
    except EngineApiError as error:
        raise CopyFailed(str(error)) from None
