"""Runs the containers that fill a private copy, and that find what was written to it.

A container has the rights of the project's containers, on whichever machine its host runs.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping, Sequence
from typing import Any

from shoal.cluster.testbed.testbed import LiveTestbed
from shoal.scenario.docker.client import error_message, ok

POLL_S = 0.05
NO_ROOM = 28
"""The script's exit code for a full disk: the number of ENOSPC, which differs from the 1 of a failed cp."""
RESERVE_KB = 500 << 10
"""What a copy leaves free, or a tenth of the free space if that is less."""
_LIST = "find . ! -type d -printf '%C@ %p\\0' | sort -z"
"""Lists files with their ctime, which changes with each write."""

FILL = f"""
size=$(du -sk /from 2>/dev/null | cut -f1) free=$(($(stat -f -c '%a * %S / 1024' /to)))
reserve=$((free / 10 < {RESERVE_KB} ? free / 10 : {RESERVE_KB}))
if [ "${{size:=0}}" -gt $((free - reserve)) ]; then echo "$size $free"; exit {NO_ROOM}; fi
grep -qv ' 1$' /proc/self/gid_map || owners=--no-preserve=ownership
if [ -e /from ]; then cp -a $owners /from/. /to || exit; fi
for part; do [ -e "/to/$part" ] || mkdir -p "/to/$part" || exit; done
if [ -e /listing ]; then cd /to && {_LIST} >/listing || exit; fi
echo "$size $free"
"""
"""Copies /from to /to, and prints the size and the free space in kB. Without subordinate ids, all is root's.

The arguments are the parts that services mount. Like the source of a bind mount, they may be missing.
"""

KEEP_WRITTEN = f"""
set -e; cd /to
{_LIST} | comm -z -12 - /listing | cut -z -d ' ' -f 2- | xargs -0 rm -f --
find . ! -type d ! -type f ! -type l -delete
find . -type f -exec sh -c 'for file; do
    real=/from/$file
    if [ -f "$real" ] && [ ! "$file" -nt "$real" ] && cmp -s "$file" "$real"; then rm "$file"; fi
done' sh {{}} +
chown -hR 0:0 .
find . -type d -exec chmod u+rwx {{}} + -o -type f -exec chmod u+r {{}} +
"""
"""Leaves in /to only the files that were written since FILL, and gives them to the user."""

EMPTY = "find /to -mindepth 1 -delete"


class CopyFailed(Exception):
    """A host could not work on a copy. The message is the error of the host or of the script."""


async def run_script(
    testbed: LiveTestbed,
    node: str,
    script: str,
    arguments: Sequence[str],
    mounts: Sequence[Mapping[str, Any]],
) -> str:
    """Run one of the scripts above, and return its last line. Raises CopyFailed and OSError."""
    body = {
        # The cp of BusyBox fills the holes of sparse files, but a guest has no other.
        "Image": "host:built-in" if testbed.mounts_real_files else "alpine:built-in",
        "Cmd": ["sh", "-c", script, "sh", *arguments],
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
    return said


async def request(testbed: LiveTestbed, node: str, method: str, path: str, body: object = None) -> str:
    """Return a host's answer to a request. Raises CopyFailed and OSError."""
    if not ok(answer := await testbed.request(node, method, path, body)):
        raise CopyFailed(error_message(answer))
    return answer.text
