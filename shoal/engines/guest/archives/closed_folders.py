"""Packs mounted files with the rights of containers, if one of them has closed a folder to the user.

PostgreSQL gives its folder to a subordinate id, with mode 700. Only a process in a user namespace that maps
this id can read it. Entering one cannot be undone, so a child process does the work.
"""

import json
import pickle
import subprocess
import sys
from collections.abc import Collection
from pathlib import Path
from typing import IO

from shoal.engines.guest.archives.mounts import ClosedPath, GuestMountMapper, MountedFilesSummary
from shoal.node.edge.oci.limitations import describe_closed_path
from shoal.node.errors import NodeError
from shoal.node.keeper import user_ids
from shoal.system.linux import crun
from shoal.system.machine import timeouts
from shoal.testbed.interface import Unsupported

_PROGRAM = f"""\
import json, sys
sys.path.insert(0, sys.argv[1])
from shoal.system.linux.crun import enter_user_and_network_namespaces
enter_user_and_network_namespaces(*json.loads(sys.argv[2]))  # before an import can start a thread
from {__name__} import _pack_in_child
_pack_in_child(int(sys.argv[3]))
"""


def pack_mounted_files(
    mounts: GuestMountMapper, file: IO[bytes], left_out: Collection[Path], *, keeps_modes: bool
) -> MountedFilesSummary:
    """Write the archive of all mounted files to the empty ``file``. Raises Unsupported, NodeError."""
    try:
        return mounts.write(file.write, left_out, keeps_modes=keeps_modes)
    except ClosedPath as closed:
        file.seek(0)
        file.truncate()
        try:
            result = _run_child(pickle.dumps((mounts, left_out, keeps_modes)), file)
        except OSError as error:
            raise Unsupported(f"{closed}, and no user namespace can read it: {error}") from None
    if isinstance(result, ClosedPath) and (owner := describe_closed_path(result.path)):
        raise Unsupported(f"{result}. {owner}")
    if isinstance(result, Exception):
        raise result
    return result


def _run_child(request: bytes, file: IO[bytes]) -> MountedFilesSummary | Exception:
    # Subordinate ids keep their numbers, so that the child sees the same owners as this process.
    maps = {
        kind: [(inside and outside, outside, count) for inside, outside, count in lines]
        for kind, lines in user_ids.find().uid_and_gid_maps.items()
    }
    root, output = str(Path(__file__).parents[4]), file.fileno()
    arguments = json.dumps([maps, timeouts.HANG_S * timeouts.timeout_scale_factor()])
    command = [sys.executable, "-P", "-c", _PROGRAM, root, arguments, str(output)]
    done = subprocess.run(command, input=request, capture_output=True, pass_fds=[output], check=False)  # noqa: S603
    if done.returncode:
        raise OSError(crun.error_message(done.stderr))
    result: MountedFilesSummary | Exception = pickle.loads(done.stdout)  # noqa: S301 - from our own child
    return result


def _pack_in_child(descriptor: int) -> None:
    mounts, left_out, keeps_modes = pickle.load(sys.stdin.buffer)  # noqa: S301 - from our own parent
    with open(descriptor, "wb") as file:
        try:
            result = mounts.write(file.write, left_out, keeps_modes=keeps_modes)
        except (Unsupported, NodeError) as error:
            result = error
    pickle.dump(result, sys.stdout.buffer)
