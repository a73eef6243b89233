"""Notices that a container asks for a user or group that it cannot have, for lack of subordinate ids.

A seccomp filter shows the keeper each such call, which then fails as it would have anyway. So Shoal can tell
an entrypoint that needs these ids from a program that has a bug.
"""

import contextlib
import os
import select
import socket
from collections.abc import Callable, Collection, Iterator

from shoal.system.linux import held_syncs, seccomp

_ID_ARGUMENTS = {
    # name: its number on x86-64, that on AArch64, and the positions of its ids
    "chown": (92, None, (1, 2)),
    "fchown": (93, 55, (1, 2)),
    "lchown": (94, None, (1, 2)),
    "fchownat": (260, 54, (2, 3)),
    "setuid": (105, 146, (0,)),
    "setgid": (106, 144, (0,)),
    "setreuid": (113, 145, (0, 1)),
    "setregid": (114, 143, (0, 1)),
    "setresuid": (117, 147, (0, 1, 2)),
    "setresgid": (119, 149, (0, 1, 2)),
    "setgroups": (116, 159, ()),  # it always fails
}
_UNCHANGED = 0xFFFF_FFFF


class MissingIdWatcher:
    """Sends the node an event, once for each run of a container that asks for a missing id.

    For a container that cannot be watched, it sends the event at once, with "is_seen" false.
    """

    def __init__(self, notify: Callable[[dict[str, object]], None]) -> None:
        self._notify = notify
        self._poll = select.epoll()
        self._unreported: dict[int, str] = {}
        """The name of each container, by its seccomp listener."""

    def fileno(self) -> int:
        """Return a descriptor that is readable when ``answer_calls`` has work."""
        return self._poll.fileno()

    @contextlib.contextmanager
    def watch(self, name: str, ids: Collection[int]) -> Iterator[Callable[[], None] | None]:
        """Yield the preexec_fn for the crun of a container that has only ``ids``; None if that is empty."""
        if not ids:
            yield None
            return
        ours, theirs = socket.socketpair()

        def install_filter() -> None:
            # A process can have only one listener, and data folders or WSL may have taken it.
            with contextlib.suppress(OSError):  # the parent notices, and tells the node
                socket.send_fds(theirs, [b"."], [held_syncs.add_listener(_build_filter(ids))])

        with ours:
            with theirs:
                yield install_filter
            listeners = socket.recv_fds(ours, 1, 1)[1]
        if listeners:
            self._unreported[listeners[0]] = name
            self._poll.register(listeners[0], select.EPOLLIN)
        else:
            self._notify({"event": "missing id", "name": name, "is_seen": False})

    def answer_calls(self) -> None:
        """Report and release the calls that wait, and forget the containers that have ended."""
        for listener, events in self._poll.poll(0):
            name = self._unreported.pop(listener, "")
            if not events & select.EPOLLIN:
                self._poll.unregister(listener)
                os.close(listener)
                continue
            if name:
                self._notify({"event": "missing id", "name": name, "is_seen": True})
            if call := held_syncs.receive(listener):
                held_syncs.release(listener, call)


def _build_filter(ids: Collection[int]) -> bytes:
    calls = {}
    for on_x86, on_arm, positions in _ID_ARGUMENTS.values():
        if number := on_x86 if os.uname().machine == "x86_64" else on_arm:
            calls[number] = positions
    return seccomp.build_unusual_argument_filter(calls, (*ids, _UNCHANGED))
