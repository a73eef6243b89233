"""Finds the user that a program runs as, from /etc/passwd, /etc/group and `docker run --user`.

Sources: moby/sys user (GetExecUser, GetAdditionalGroups), busybox coreutils/id.c.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from ..errors import InvalidParameter

ID_MAX = 2**31 - 1
FIELDS = 7
"""The number of fields in a line of /etc/passwd (passwd(5)); lines of /etc/group have fewer."""

USERS = """\
root:x:0:0:root:/root:/bin/sh
bin:x:1:1:bin:/bin:/sbin/nologin
daemon:x:2:2:daemon:/sbin:/sbin/nologin
www-data:x:33:33:www-data:/var/www:/sbin/nologin
postgres:x:70:70::/var/lib/postgresql:/bin/sh
tcpdump:x:0:0:root, because tcpdump must write its files:/root:/sbin/nologin
nginx:x:101:101:nginx:/nonexistent:/bin/false
nobody:x:65534:65534:nobody:/:/sbin/nologin
"""
GROUPS = """\
root:x:0:
bin:x:1:
daemon:x:2:
www-data:x:33:
postgres:x:70:
nginx:x:101:
nobody:x:65534:
"""
"""The same users and groups are in every image."""


@dataclass(frozen=True, slots=True)
class User:
    """A user, the user's groups and home directory."""

    uid: int = 0
    gid: int = 0
    more_groups: tuple[int, ...] = ()
    home: str = "/root"


ROOT = User()


def resolve_user(text: str, passwd: str, group: str, additional: Iterable[str] = ()) -> User:
    """Resolve "NAME", "UID" or "NAME:GROUP" to a user, and add the ``additional`` groups.

    ``passwd`` and ``group`` are the contents of /etc/passwd and /etc/group. A numeric id need not be listed
    in them. Raises InvalidParameter with Docker's message.
    """
    name, _, group_name = text.partition(":")
    name = name or "0"
    entry = _find_entry(name, passwd)
    if entry is None and not _is_number(name):
        raise InvalidParameter(f"unable to find user {name}: no matching entries in passwd file")
    uid = _check_id_range(int(entry[2] if entry else name))
    gid = _resolve_gid(group_name or (entry[3] if entry and _is_number(entry[3]) else "0"), group)
    more = dict.fromkeys(_resolve_gid(extra_group, group) for extra_group in additional)
    return User(uid, gid, tuple(more), (entry[5] if entry else "") or "/")


def _resolve_gid(name: str, group: str) -> int:
    entry = _find_entry(name, group)
    if entry is None and not _is_number(name):
        raise InvalidParameter(f"unable to find group {name}: no matching entries in group file")
    return _check_id_range(int(entry[2] if entry else name))


def _find_entry(name: str, file: str) -> list[str] | None:
    """Return the fields of a passwd or group entry, found by name or id; missing fields are empty."""
    for line in file.splitlines():
        fields = (line.split(":") + [""] * FIELDS)[:FIELDS]
        if name in (fields[0], fields[2]) and _is_number(fields[2]):
            return fields
    return None


def _is_number(text: str) -> bool:
    digits = text.removeprefix("-")
    return digits.isascii() and digits.isdecimal() and len(digits) < 20


def _check_id_range(number: int) -> int:
    if not 0 <= number <= ID_MAX:
        raise InvalidParameter(f"uids and gids must be in range 0-{ID_MAX}")
    return number


def name_for_id(number: int, file: str) -> str:
    """Return the name of a user or group, or its number if it has no name."""
    entry = _find_entry(str(number), file)
    return entry[0] if entry is not None else str(number)


def format_user_ids(user: User, passwd: str, group: str) -> str:
    """Format a user as id(1) does: "uid=0(root) gid=0(root) groups=0(root)"."""

    def format_id(number: int, file: str) -> str:
        name = name_for_id(number, file)
        return str(number) if name == str(number) else f"{number}({name})"

    groups = ",".join(format_id(number, group) for number in all_groups(user))
    return f"uid={format_id(user.uid, passwd)} gid={format_id(user.gid, group)} groups={groups}"


def all_groups(user: User) -> Sequence[int]:
    """Return all groups of a user, the primary group first."""
    return tuple(dict.fromkeys((user.gid, *user.more_groups)))
