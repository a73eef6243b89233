"""The process that keeps the private copies of one run in step with the user's folders.

Each line of stdin names a method of `SyncServer` with its arguments, and gets a line of stdout as its answer.
At the end of stdin, as when Shoal is killed, the process still passes on the last files.
"""

import json
import os
import select
import signal
import socket
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, TypedDict

from shoal.cluster.folder_sync import filling
from shoal.cluster.folder_sync.folder import SyncedFolder
from shoal.cluster.folder_sync.kept import KeptRun
from shoal.cluster.folder_sync.watches import Watches
from shoal.node.edge.sockets import unix_socket
from shoal.system.linux import inotify

POLL_S = 0.5
REST_S = 0.005
"""The pause after events that were only writes of containers, of which a database causes thousands."""
PATHS_SHOWN = 3


class Filled(TypedDict):
    """The copy of a path, and its size in bytes."""

    copy: str
    size: int


class Observed(TypedDict):
    """What has happened to all copies so far."""

    stale_reads: list[str]
    problems: list[str]


class Kept(TypedDict):
    """A copy that differs from the user's path in the end."""

    source: str
    copy: str
    first_paths: list[str]
    count: int


class SyncServer:
    """The copies of one run, in the folder ``kept``. Without ``delivers``, they are deleted in the end."""

    def __init__(self, kept: Path, *, delivers: bool) -> None:
        self._run, self._delivers = KeptRun(kept), delivers
        self.watches = Watches()
        self._folders: dict[Path, tuple[SyncedFolder, int]] = {}
        self._places = 0
        self.barriers: list[socket.socket] = []
        self.is_finished = False

    def provide(self, source: str, mounted: list[str]) -> Filled:
        """Make the copy of a path, or undo its changes. ``mounted`` are the parts that containers mount."""
        path = Path(source)
        for part in map(Path, mounted):
            if not os.path.lexists(part):
                part.mkdir(parents=True, exist_ok=True)  # as Docker does
        if path in self._folders:
            self.catch_up()
            self._folders[path][0].reset()
        else:
            self._fill(path)
        folder, size = self._folders[path]
        folder.mounted.update(str(Path(part).relative_to(path.parent)) for part in mounted)
        return {"copy": str(folder.copy.root / folder.top), "size": size}

    def _fill(self, source: Path) -> None:
        if self._run.folder.is_relative_to(source):
            raise filling.CannotFill("it has files of Shoal itself: set SHOAL_HOME to another folder")
        self._places += 1
        (place := self._run.folder / str(self._places)).mkdir()
        folder = SyncedFolder(source, place, self.watches, delivers=self._delivers)
        try:
            self._folders[source] = folder, filling.fill(folder, self.watches)
        except BaseException:
            folder.copy.remove_all(folder.top)
            raise

    def catch_up(self) -> bool:
        """Pass on all changes that the kernel has reported. Return whether containers have only written."""
        changes = [*self.watches.changes()]
        for folder, _ in self._folders.values():
            folder.handle(changes)
        copies = [folder.copy for folder, _ in self._folders.values()]
        return all(change.mask == inotify.MODIFY and change.tree in copies for change in changes)

    def poll(self) -> None:
        """Look for changes that the kernel does not report."""
        for folder, _ in self._folders.values():
            folder.poll()

    def observe(self) -> Observed:
        """Return what has happened. Each stale read is returned once."""
        self.catch_up()
        observed = Observed(stale_reads=[], problems=[])
        for folder, _ in self._folders.values():
            root = folder.real.root
            observed["stale_reads"] += [str(root / path) for path in sorted(folder.stale_reads)[:PATHS_SHOWN]]
            observed["problems"] += [folder.problem] if folder.problem else []
            folder.stale_reads.clear()
        return observed

    def share(self) -> None:
        """Undo what is only in the copies, and let all later changes reach the user's paths."""
        self.catch_up()
        self._delivers = True
        for folder, _ in self._folders.values():
            folder.share()

    def stores(self) -> list[str]:
        """Return the user's paths for the folders that stay with their copy as a whole."""
        self.catch_up()
        folders = (folder for folder, _ in self._folders.values())
        return [str(folder.real.root / path) for folder in folders for path in folder.belonging.stores]

    def listen(self, path: str) -> None:
        """Serve the barrier of a cluster at a path, in place of the earlier one."""
        self._stop_listening()
        self.barriers = [unix_socket.listen(Path(path))]

    def _stop_listening(self) -> None:
        while self.barriers:
            with self.barriers.pop() as listener:
                Path(listener.getsockname()).unlink(missing_ok=True)

    def finish(self) -> list[Kept]:
        """Pass on the last files, and return the copies that stay."""
        self.is_finished = True
        self._stop_listening()
        self.catch_up()
        kept: list[Kept] = []
        if self._delivers:
            for folder, _ in self._folders.values():
                folder.sweep()
                with suppress(OSError):  # then more stays than is needed
                    filling.reduce(folder)
                if paths := sorted(folder.changed) + sorted(folder.held):
                    shown = [path.partition("/")[2] or path for path in paths[:PATHS_SHOWN]]
                    copy = str(folder.copy.root / folder.top)
                    kept.append(
                        Kept(source=str(folder.source), copy=copy, first_paths=shown, count=len(paths))
                    )
        self._run.close(is_needed=bool(kept))
        return kept


def serve(kept: str, delivers: bool) -> None:
    """Answer stdin and the clients of the barrier, until the copies are finished."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    os.umask(0o022)
    server = SyncServer(Path(kept), delivers=delivers)
    rests, next_poll = False, time.monotonic() + POLL_S
    while not server.is_finished:
        waiting: list[Any] = [sys.stdin, *server.barriers]
        if server.watches.queue and not rests:
            waiting.append(server.watches.queue)
        ready, _, _ = select.select(waiting, [], [], REST_S if rests else POLL_S)
        if server.barriers and server.barriers[0] in ready and sys.stdin not in ready:
            with server.barriers[0].accept()[0]:  # closing it is the answer
                server.catch_up()
        elif sys.stdin in ready:
            _answer(server, sys.stdin.readline())
        else:
            rests = server.catch_up() and bool(ready)
        if time.monotonic() >= next_poll and not server.is_finished:
            server.poll()
            next_poll = time.monotonic() + POLL_S


def _answer(server: SyncServer, line: str) -> None:
    method, *arguments = json.loads(line) if line else ["finish"]
    try:
        answer = {"result": getattr(server, method)(*arguments)}
    except (filling.CannotFill, OSError) as error:
        answer = {"error": str(error)}
    with suppress(BrokenPipeError):
        os.write(sys.stdout.fileno(), f"{json.dumps(answer)}\n".encode())
