"""Maps the uids and gids of containers to ids of this machine.

Container root is the user who starts Shoal. So files in a mounted folder belong to the right user, and no
container gets privileges that this user lacks. Subordinate ids come from /etc/subuid and /etc/subgid.
"""

import contextlib
import os
import pwd
import shutil
from dataclasses import dataclass
from pathlib import Path

from shoal.system.advice.packages import install_command
from shoal.system.linux.namespaces import IdMaps
from shoal.system.linux.root_advice import as_root
from shoal.system.machine.installation import manual_page

IDS = 65_536
"""How many users and groups a container can have."""
FIRST_ID = 300_001
"""The first subordinate id if root starts containers and has no entry in /etc/subuid."""

Map = tuple[tuple[int, int, int], ...]
"""Lines of a uid_map: first id inside, first id outside, count (user_namespaces(7))."""


@dataclass(frozen=True, slots=True)
class ContainerIdMaps:
    """The uid and gid maps of containers."""

    users: Map
    groups: Map
    remedy: str = ""
    """The command that would give containers more users than root; "" if they have them."""

    @property
    def uid_and_gid_maps(self) -> IdMaps:
        """The uid and gid maps in one dict, as needed to create a user namespace."""
        return {"uid": self.users, "gid": self.groups}


def find(folder: Path = Path("/etc")) -> ContainerIdMaps:
    """Build the containers' uid and gid maps from this user's ranges in /etc/subuid and /etc/subgid.

    If no such ranges can be used, only the containers' root user is mapped.
    """
    user, group = os.geteuid(), os.getegid()
    name = str(user)
    with contextlib.suppress(KeyError):
        name = pwd.getpwuid(user).pw_name
    texts = [read_system_file(folder / file) for file in ("subuid", "subgid")]
    starts = [
        _first_subordinate_id(text, {name, str(user)}) or (FIRST_ID if user == 0 else None) for text in texts
    ]
    users, groups = starts
    if users is None or groups is None:
        free = max(_first_free_id(text) for text in texts)
        ids = f"{free}-{free + IDS - 1}"
        remedy = as_root(
            f"usermod --add-subuids {ids} --add-subgids {ids} {name}",
            in_image="run this container as its own user, whose id is USER_ID in the file .env",
        )
    elif user and shutil.which("newuidmap") is None:
        remedy = install_command("uidmap")
    else:
        return ContainerIdMaps(((0, user, 1), (1, users, IDS - 1)), ((0, group, 1), (1, groups, IDS - 1)))
    return ContainerIdMaps(((0, user, 1),), ((0, group, 1),), remedy)


def advice_for_missing_subordinate_ids(remedy: str) -> str:
    """Return advice on enabling the subordinate uids and gids that containers need for non-root users.

    Normally this returns ``remedy`` unchanged. If Shoal runs with NoNewPrivileges, which prevents newuidmap
    from working, the advice is to turn that setting off.
    """
    if os.geteuid() != 0 and "NoNewPrivs:\t1" in read_system_file(Path("/proc/self/status")):
        return (
            "run Shoal as a user with subordinate ids and without NoNewPrivileges "
            f"({manual_page('reference/cluster/machines.md')})"
        )
    return remedy


def read_system_file(file: Path) -> str:
    """Read a system file; return "" if that fails."""
    try:
        return file.read_text()
    except OSError:
        return ""


def _parse_id_ranges(text: str) -> list[tuple[str, int, int]]:
    """Parse /etc/subuid or /etc/subgid into (user, first id, count) tuples."""
    fields = (line.strip().split(":") for line in text.splitlines())
    return [
        (line[0], int(line[1]), int(line[2]))
        for line in fields
        if len(line) == 3 and line[1].isdecimal() and line[2].isdecimal()
    ]


def _first_subordinate_id(text: str, names: set[str]) -> int | None:
    return next(
        (start for name, start, count in _parse_id_ranges(text) if name in names and count >= IDS), None
    )


def _first_free_id(text: str) -> int:
    """Return the first id above all ranges in the text of /etc/subuid or /etc/subgid."""
    return max([100_000, *(start + count for _, start, count in _parse_id_ranges(text))])
