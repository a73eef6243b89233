"""Learns from the kernel which paths of a folder and of its copy have changed, or have been read."""

import posixpath
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from shoal.cluster.folder_sync.tree import Tree
from shoal.system.linux import inotify

WATCHES_MAX = 6000
"""Leaves the user's other programs some of the 8192 watches that she has at least."""
WATCHES_AT_START = 4000


class Change(NamedTuple):
    """An event of inotify for a path. ``tree`` is None if events were lost."""

    tree: Tree | None
    path: str
    mask: int


class Watches:
    """The watches of all trees. If the kernel gives none, all folders count as unwatched."""

    def __init__(self) -> None:
        self.queue: inotify.Inotify | None = None
        with suppress(OSError):
            self.queue = inotify.Inotify()
        self._paths: dict[int, dict[Tree, str]] = {}
        """The kernel has one watch for each inode, and trees can overlap, as those of two mounts do."""

    def __len__(self) -> int:
        return len(self._paths)

    def add(self, tree: Tree, path: str, mask: int = inotify.CHANGES) -> int | None:
        """Watch a path, and return the number of the watch; None if there is no room for it."""
        if self.queue is None or len(self._paths) >= WATCHES_MAX:
            return None
        try:
            with tree.opened(path) as opened:
                watch = self.queue.add(opened, mask)
        except OSError:
            return None
        self._paths.setdefault(watch, {})[tree] = path  # a renamed folder keeps its number
        return watch

    def remove(self, tree: Tree, watch: int) -> None:
        """End a watch of a tree, and drop its waiting events."""
        if self.queue is None or watch not in self._paths:
            return
        self._paths[watch].pop(tree, None)
        if not self._paths[watch]:
            del self._paths[watch]
            self.queue.remove(watch)

    def changes(self) -> Iterator[Change]:
        """Yield what has happened since the last call."""
        if not self.queue:
            return
        for event in self.queue.read():
            if event.mask & inotify.OVERFLOW:
                yield Change(None, "", event.mask)
            elif event.mask & inotify.IGNORED:
                self._paths.pop(event.watch, None)
            else:
                for tree, path in self._paths.get(event.watch, {}).items():
                    yield Change(tree, posixpath.join(path, event.name) if event.name else path, event.mask)
