"""Finds out whether the sockets of a new TCP connection belong to certain processes (proc(5))."""

import contextlib
import ipaddress
import os
from collections.abc import Collection

from .programs import all_pids
from .socket_table import read_sockets


def find_owners(roots: Collection[int], caller_port: int, address: str, port: int) -> tuple[bool, bool]:
    """Examine a connection to an address and port, in the current network namespace.

    Return whether its caller descends from one of the processes ``roots``, and whether it is meant for a
    server that does not. That is also so if nothing listens at its port yet.
    """
    own = _socket_inodes(_descendants(roots))
    rows = [*read_sockets("tcp")] if own else []
    is_own_caller = any(
        (row.port, row.remote_port) == (caller_port, port) and row.inode in own for row in rows
    )
    listeners = [row for row in rows if row.is_serving and row.port == port]
    called = ipaddress.ip_address(address)
    # `localhost` has two addresses. A client whose first attempt is refused just goes on to the other.
    reached = [
        row
        for row in listeners
        if row.address == called or (row.address.is_unspecified and row.address.version >= called.version)
    ]
    return is_own_caller, not listeners or any(row.inode not in own for row in reached)


def _descendants(roots: Collection[int]) -> set[int]:
    """Return some processes with their descendants, and with the orphans in their sessions."""
    children: dict[int, list[int]] = {}
    for pid in all_pids():
        with (
            contextlib.suppress(FileNotFoundError, ProcessLookupError),
            open(f"/proc/{pid}/stat", "rb") as file,
        ):
            _, parent, _, session, *_ = file.read().rpartition(b")")[2].split()
            for origin in (parent, session):
                children.setdefault(int(origin), []).append(pid)
    found, waiting = set(), list(roots)
    while waiting:
        if (pid := waiting.pop()) not in found:
            found.add(pid)
            waiting += children.get(pid, ())
    return found


def _socket_inodes(pids: Collection[int]) -> set[int]:
    inodes = set()
    for pid in pids:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):  # it has just ended
            for descriptor in os.listdir(f"/proc/{pid}/fd"):
                with contextlib.suppress(FileNotFoundError):
                    kind, _, inode = os.readlink(f"/proc/{pid}/fd/{descriptor}").partition(":[")
                    if kind == "socket":
                        inodes.add(int(inode.removesuffix("]")))
    return inodes
