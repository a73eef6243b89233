"""Finds and makes the directories of the user's clusters.

All clusters lie in $SHOAL_HOME, or else in ~/.local/state/shoal. Only if that path is too long for unix
sockets, or does not outlast a logout, are there several folders. Then each name is looked up in all of them,
and a new cluster goes to a folder that lasts. If there is none, single runs use /var/tmp.
"""

import os
import re
import stat
from contextlib import suppress
from pathlib import Path

from shoal.cluster.errors import ClusterError
from shoal.cluster.locks import LOCK
from shoal.system.machine import xdg

ROOM_MIN_BYTES = 1 << 20
NAME = re.compile(r"[a-z0-9][a-z0-9_-]{0,31}")
LONGEST_NAME = "x" * 32
"""As long as NAME permits. The paths of a cluster's sockets contain its name, and have a limit."""
NODES_MAX = 250
"""The hosts' LAN is a /24, and so is the ingress network of their swarm."""
USUAL_NODES_MAX = 99
"""The folder of a new cluster is chosen to have room for the sockets of so many hosts."""
SOCKET_PATH_BYTES_MAX = 107
"""The longest path of a unix socket on Linux (unix(7))."""


def home(name: str = LONGEST_NAME) -> Path:
    """Return the folder in which a new cluster of this name is created. By default, any name fits into it."""
    if configured := os.environ.get("SHOAL_HOME"):
        return Path(configured).absolute()
    for folder, longest in ((xdg.state_home() / "shoal", LONGEST_NAME), (Path.home() / ".shoal", name)):
        if _has_room_for_sockets(folder / longest) and not is_volatile(folder):
            return folder
    return _own_folder_in("/var/tmp")  # noqa: S108 - the owner is checked


def _own_folder_in(shared: str) -> Path:
    return Path(shared, f"shoal-{os.getuid()}")


def _has_room_for_sockets(directory: Path, nodes: int = USUAL_NODES_MAX) -> bool:
    return len(os.fsencode(directory / f"node-{nodes}/docker.sock")) <= SOCKET_PATH_BYTES_MAX


def check_room_for_many_sockets(directory: Path, nodes: int) -> None:
    """Raise ClusterError if a cluster's path leaves room for two digits in a host's name, but needs three."""
    if _has_room_for_sockets(directory) and not _has_room_for_sockets(directory, nodes):
        raise ClusterError(
            f"the path {directory} is too long for the socket of node-{nodes}: "
            f"use at most {USUAL_NODES_MAX} hosts, or start a cluster with a shorter --name"
        )


def _volatile_folders() -> list[Path]:
    """Return the folders that a logout or a reboot empties. Releases up to 0.6.0 put clusters there."""
    return [xdg.runtime_directory(), Path(f"/run/user/{os.getuid()}"), _own_folder_in("/tmp")]  # noqa: S108


def is_volatile(path: Path) -> bool:
    """Return whether a logout or a reboot deletes this path."""
    real, user_home = Path(os.path.realpath(path)), Path(os.path.realpath(Path.home()))
    folders = (Path(os.path.realpath(folder)) for folder in _volatile_folders())
    # Without a login manager, people set XDG_RUNTIME_DIR to their home directory, which nothing empties.
    return any(real.is_relative_to(folder) and not user_home.is_relative_to(folder) for folder in folders)


def is_cleaned_by_age(directory: Path) -> bool:
    """Return whether a cluster's directory lies in /var/tmp, without the user's having chosen that."""
    return not os.environ.get("SHOAL_HOME") and directory.parent == _own_folder_in("/var/tmp")  # noqa: S108


def check_new_cluster_lasts(name: str) -> None:
    """Raise ClusterError if a new cluster would lie in /var/tmp, whose old files many systems delete."""
    if is_cleaned_by_age(home(name) / name):
        room = SOCKET_PATH_BYTES_MAX - len(f"/{name}/node-{USUAL_NODES_MAX}/docker.sock")
        raise ClusterError(
            f'cluster "{name}" has no lasting place, as your home has too long a path for its sockets: '
            f"set SHOAL_HOME to a folder whose path has at most {room} bytes, or choose a shorter --name"
        )


def _searched_folders() -> list[Path]:
    """Return the folders in which this release or an earlier release creates clusters, the lasting first."""
    usual, state = home(), xdg.state_home() / "shoal"
    if os.environ.get("SHOAL_HOME") or usual == state:
        return [usual]
    *runtime_directories, in_tmp = _volatile_folders()
    candidates = [
        Path.home() / ".shoal",
        usual,
        state,
        *(each / "shoal" for each in runtime_directories),
        in_tmp,
    ]
    own: dict[tuple[int, int], Path] = {}
    for folder in candidates:
        with suppress(OSError):
            status = folder.stat()
            if status.st_uid == os.getuid():  # anybody can create a folder of that name in /tmp
                own.setdefault((status.st_dev, status.st_ino), folder)
    return list(own.values())


def _holds_cluster(directory: Path) -> bool:
    """Return whether a directory has a cluster, or what an interrupted deletion has left of it."""
    return any(any(directory.glob(pattern)) for pattern in ("cluster.json", LOCK, "node-*/*"))


def existing_cluster_directories(name: str) -> list[Path]:
    """Return the directories of the clusters of this name. Commands use the first.

    There can be several, because an earlier release does not see a cluster in a folder that it does not know.
    """
    return [folder / name for folder in _searched_folders() if _holds_cluster(folder / name)]


def cluster_directory_path(name: str) -> Path:
    """Return the directory that a cluster has, or would get. Raises ClusterError for an invalid name."""
    if not NAME.fullmatch(name):
        raise ClusterError(
            f'"{name}" cannot name a cluster: use at most 32 lower-case letters, digits, - and _'
        )
    return next(iter(existing_cluster_directories(name)), home(name) / name)


def mountable_directory_of(cluster_directory: Path) -> Path:
    """Return the folder for a cluster's files that containers mount. It is deleted with the cluster.

    No container can mount a part of the cluster's own directory, which has its control sockets.
    """
    return cluster_directory.with_name(f"_{cluster_directory.name}.mounts")


def make_private_directory(path: Path) -> None:
    """Make a directory that only the user can open. Raises ClusterError if it belongs to another user."""
    path.mkdir(mode=0o700, parents=True, exist_ok=True)
    status = path.stat()
    if status.st_uid != os.getuid():
        raise ClusterError(f"{path} belongs to another user: set SHOAL_HOME to a directory of your own")
    if stat.S_IMODE(status.st_mode) & 0o077:
        path.chmod(0o700)


def disk_full_message(place: Path | str) -> str:
    """Return the message for a full disk."""
    return f"the disk of {place} is full: make room there"


def is_disk_full(place: Path) -> bool:
    """Return whether the disk that holds the folder ``place`` is nearly full for the current user.

    Return False if the folder does not exist.
    """
    try:
        disk = os.statvfs(place)
    except FileNotFoundError:
        return False
    room = (disk.f_bavail if os.geteuid() else disk.f_bfree) * disk.f_frsize
    return disk.f_blocks > 0 and room < ROOM_MIN_BYTES


def cluster_names() -> list[str]:
    """Return the sorted names of the user's clusters, with those whose deletion was interrupted."""
    patterns = ("*/cluster.json", f"*/{LOCK}")
    files = [path for folder in _searched_folders() for pattern in patterns for path in folder.glob(pattern)]
    return sorted({path.parent.name for path in files if NAME.fullmatch(path.parent.name)})
