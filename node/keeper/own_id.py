"""Lets a container's user be the user who runs Shoal, as Podman's `--userns keep-id` does.

The keeper's root is that user. So the container gets a user namespace inside the keeper's:

    in the container      in the keeper     on the machine
    the user's own id     0                 the user
    0                     ROOT_STAND_IN     a subordinate id
    any other id          the same          a subordinate id

Only real root can make a mount translate owners. So the container runs on a "shifted" copy of its image,
whose owners follow this table. Without subordinate ids, only the first row exists, and nothing is copied.
"""

import itertools
import json
import os
import shutil
import stat
import subprocess
from pathlib import Path
from typing import NamedTuple

from shoal.system.linux import namespaces, syscalls

from . import files
from .user_ids import IDS, Map

ROOT_STAND_IN = IDS - 1
"""No image uses this id, because it was -1 when ids had 16 bits."""
MARK = "own-id"
"""This file marks the directory of such a container, and that of each volume which it can write."""
SAMPLED_FILES = 2000
"""How many files of a mount are looked at to learn who has written it."""


class OwnId(NamedTuple):
    """The uid and gid of the user who runs Shoal, and whether containers can have other ids too."""

    uid: int
    gid: int
    has_others: bool

    @property
    def maps(self) -> dict[str, Map]:
        """The id maps of the container's user namespace."""
        return {"uid": self._map(self.uid), "gid": self._map(self.gid)}

    def _map(self, own: int) -> Map:
        if not self.has_others:
            return ((own, 0, 1),)
        root = (0, ROOT_STAND_IN, 1 if own else 0)
        below, above = (1, 1, min(own, ROOT_STAND_IN) - 1), (own + 1, own + 1, ROOT_STAND_IN - own - 1)
        return tuple(line for line in (root, below, (own, 0, 1), above) if line[2] > 0)

    def owner_in_keeper(self, uid: int, gid: int) -> tuple[int, int]:
        """Translate a uid and a gid of the container."""
        return {0: ROOT_STAND_IN, self.uid: 0}.get(uid, uid), {0: ROOT_STAND_IN, self.gid: 0}.get(gid, gid)


def of_container(directory: Path | str) -> OwnId | None:
    """Return the own id of the container with this directory; None if it has the usual ids."""
    try:
        return OwnId(*json.loads(Path(directory, MARK).read_bytes()))
    except FileNotFoundError:
        return None


def convert_container(directory: str, own: OwnId) -> None:
    """Give a container the own id for good, before its first start. This unmounts its root."""
    syscalls.unmount_if_mounted(f"{directory}/root")
    if own.has_others:
        _shift_owners(f"{directory}/upper", own)  # `docker cp` may have written there
    with open(new := f"{directory}/{MARK}.new", "w") as file:
        print(json.dumps(own), file=file, flush=True)
        os.fsync(file)
    os.rename(new, f"{directory}/{MARK}")


def enter_user_namespace(directory: str) -> None:
    """Make this process see and set owners as the container with this directory does."""
    if (own := of_container(directory)) and own.has_others:
        namespaces.enter_new_user_namespace(own.maps)
        namespaces.become_root()


def copy_shifted(layer: str, copy: str, own: OwnId) -> None:
    """Create the shifted copy of a layer. It appears when it is whole. Raises OSError."""
    os.makedirs(os.path.dirname(copy), mode=0o700, exist_ok=True)
    new = f"{copy}.{os.urandom(8).hex()}"
    try:
        _run("cp", "-a", "--", layer, new)
        _shift_owners(new, own)
        _run("sync", "-f", new)
        os.rename(new, copy)
    except OSError:
        shutil.rmtree(new, ignore_errors=True)
        if not os.path.isdir(copy):  # else another container was faster
            raise


def return_files_to_root(volume: int) -> None:
    """Undo the shift of root's files in a volume that a shifted image has filled, for other containers."""
    for old, new in ((f"{ROOT_STAND_IN}", "0"), (f":{ROOT_STAND_IN}", ":0")):
        _run("chown", "-hR", f"--from={old}", new, f"/proc/{os.getpid()}/fd/{volume}/.")


def sample_owners(path: str) -> list[int]:
    """Return the owner of a path, followed by the distinct owners of the first files below it."""
    if not os.path.exists(path):
        return []
    below = set()
    for entry in itertools.islice(files.walk(os.path.realpath(path), into_mounts=False), SAMPLED_FILES):
        try:
            below.add(entry.stat(follow_symlinks=False).st_uid)
        except FileNotFoundError, PermissionError:
            continue  # it was removed meanwhile, or no container can use it
    return [os.stat(path).st_uid, *below]


def may_have_private_files(path: str) -> bool:
    """Return whether only the user can read a path, or a file below it. Too many files count as yes."""
    top = os.path.realpath(path)
    below = (entry.path for entry in files.walk(top, into_mounts=False))
    for count, place in enumerate(itertools.chain([top], below)):
        try:
            found = os.lstat(place)
        except FileNotFoundError, PermissionError:
            continue
        needed = stat.S_IROTH | (stat.S_IXOTH if stat.S_ISDIR(found.st_mode) else 0)
        if found.st_uid == 0 and (found.st_mode & needed != needed or count >= SAMPLED_FILES):
            return True
        if count > 2 * SAMPLED_FILES:  # these files are not hers
            break
    return False


def _shift_owners(top: str, own: OwnId) -> None:
    shifted: set[int] = set()
    for path in itertools.chain([top], (entry.path for entry in files.walk(top))):
        found = os.lstat(path)
        if found.st_ino not in shifted:  # a second hard link must not shift it again
            shifted.add(found.st_ino)
            os.lchown(path, *own.owner_in_keeper(found.st_uid, found.st_gid))
            if found.st_mode & (stat.S_ISUID | stat.S_ISGID):  # chown has cleared them
                os.chmod(path, stat.S_IMODE(found.st_mode))


def _run(*command: str) -> None:
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode:
        raise OSError(done.stderr.partition("\n")[0])
