"""Brings one mounted folder or file of the user and its private copy into step.

Each path is compared with its state on both sides at the last look, so events only say where to look.
"""

import math
import os
import posixpath
import stat
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from shoal.cluster.folder_sync.belonging import Belonging, folders_above, is_cache
from shoal.cluster.folder_sync.reports import is_test_report
from shoal.cluster.folder_sync.tree import Entry, Tree, has_changed, is_file, is_folder, is_same_inode
from shoal.cluster.folder_sync.watches import Change, Watches
from shoal.system.linux import inotify

LARGE_BYTES = 8 << 20
"""Between two disks, a larger file that is still being written is passed on only now and then."""
POLLED_FOLDERS = 100
"""How many folders without a watch one round looks at."""
CLOCK_LAG_NS = 20_000_000
"""How far the times of files can lag behind the clock."""

Pair = tuple[Entry | None, Entry | None]
"""The states of a path in the user's folder and in the copy."""


class SyncedFolder:
    """The path ``source`` and its copy, which has the same name in the folder ``place``.

    Paths are relative to the parents of the two. This process must have the rights of the containers.
    Without ``delivers``, nothing arrives in the user's folder.
    """

    def __init__(self, source: Path, place: Path, watches: Watches, *, delivers: bool) -> None:
        self.source, self.top, self._watches, self._delivers = source, source.name, watches, delivers
        self.real, self.copy = Tree(source.parent), Tree(place)
        self.belonging = Belonging()
        self.seen: dict[str, Pair] = {}
        self.mounted = {self.top}
        """The paths that containers mount. A mount would not follow them to another inode."""
        self.changed: set[str] = set()
        """Her paths that containers have changed or deleted in the copy."""
        self.held: set[str] = set()
        """The new paths that are only in the copy."""
        self.stale_reads: set[str] = set()
        """Her files that somebody has read after containers had changed them in the copy."""
        self.problem = ""
        """Why one of her changes has not reached the copy."""
        self._began_ns = math.inf
        self._hers: set[str] = set()
        self._her_inodes: set[tuple[int, int]] = set()
        """By these, her old files are known if she changes and moves them."""
        self._made: set[str] = set()
        """The paths that have arrived in her folder."""
        self._own_writes: set[str] = set()
        self._read_watches: dict[str, int | None] = {}
        self._unwatched: dict[str, None] = {}
        self._postponed: set[str] = set()
        self._revision = 0
        self._user, self._protects = os.geteuid(), True

    # -- what to look at ----------------------------------------------------------------------------

    def adopt(self, path: str, real: Entry, copy: Entry | None) -> None:
        """Record a path that she had before the run, with its copy."""
        self._hers.add(path)
        self.seen[path] = (real, copy) if copy else (None, None)
        if not is_folder(real):
            self.belonging.add_her_file(path)
            self._her_inodes.add(real.inode)
        elif real.owner[0] != self._user:
            self.belonging.add_her_foreign_folder(path)
        self._note_folder(path, copy)

    def begin(self) -> None:
        """Pass on what she has done while the copy was made. Files that she makes after this are new."""
        self.sweep()
        self._began_ns = time.time_ns() - CLOCK_LAG_NS

    def watch(self, path: str, *, has_room: bool = True) -> None:
        """Have the kernel report the changes in a folder, or else poll it."""
        watches = (self._watches.add(tree, path) for tree in (self.real, self.copy))
        if has_room and None not in [*watches]:
            self._unwatched.pop(path, None)
        else:
            self._unwatched[path] = None

    def handle(self, changes: Iterable[Change]) -> None:
        """Look at the paths of some events."""
        masks: dict[str, list[int]] = {}
        for tree, path, mask in changes:
            if tree is None:
                self.sweep()
            elif tree in (self.real, self.copy) and path.partition("/")[0] == self.top:
                masks.setdefault(path, [0, 0])[tree is self.copy] |= mask
        for path, (in_real, in_copy) in masks.items():
            old_real, _ = self.seen.get(path, (None, None))
            if old_real and in_real & (inotify.DELETE | inotify.MOVED_TO):  # a new file may get its inode
                self._her_inodes.discard(old_real.inode)
            if in_copy & inotify.CLOSE_WRITE and path in self._own_writes:
                self._own_writes.remove(path)
            elif in_copy & inotify.CLOSE_WRITE and path in self._hers:
                self.belonging.set_written(path)
        # Her files first, because their changes decide about the new ones.
        for path in sorted(masks, key=lambda path: path not in self._hers):
            if masks[path][0] & inotify.ACCESS and path in self.changed:
                self.stale_reads.add(path)
            self._look_at(path, *masks[path])
        self._reconsider_new_paths()

    def poll(self) -> None:
        """Look at some of the paths for which no event comes."""
        while self._postponed:
            self._look_at(self._postponed.pop())
        for path in [*self._unwatched][:POLLED_FOLDERS]:
            del self._unwatched[path]
            if not path or path in self.seen:
                self._unwatched[path] = None
                self._look_into(path, is_deep=False)
        self._reconsider_new_paths()

    def sweep(self) -> None:
        """Look at all paths."""
        self._look_at(self.top)
        self._look_into(self.top, is_deep=True)
        self._reconsider_new_paths()

    def reset(self) -> None:
        """Undo what containers have done only to the copy. No container may run."""
        self.sweep()
        undone = self.changed | self.held | self.belonging.stores
        for path in undone:
            self._set_changed(path, False)
            self.copy.remove_all(path)
        for path in [path for path in self.seen if not undone.isdisjoint((path, *folders_above(path)))]:
            del self.seen[path]
            self._note_folder(path, None)
        self.held.clear()
        self.belonging.forget_writes()
        self.sweep()

    def share(self) -> None:
        """Undo what is only in the copy, while programs use it. From now on, all their changes reach her."""
        self.sweep()
        for path in sorted(self.changed | self.held):
            with suppress(OSError):
                self._pass_to_copy(path, self.real.entry(path), self.copy.entry(path))
        self._protects, self._delivers, self.belonging = False, True, Belonging()
        self._hers.clear()
        self.sweep()

    def _look_into(self, folder: str, *, is_deep: bool) -> None:
        if not folder:
            self._look_at(self.top)
            return
        try:
            reals, copies = self.real.entries_in(folder), self.copy.entries_in(folder)
        except OSError:  # containers cannot read it either
            return
        for path in reals | copies:
            real, copy = reals.get(path), copies.get(path)
            if (real, copy) != self.seen.get(path):
                self._look_at(path)
            if is_deep and (is_folder(real) or is_folder(copy)):
                self._look_into(path, is_deep=True)

    def _reconsider_new_paths(self) -> None:
        """Take back the files that have turned out to belong to changed data, and pass on the reverse."""
        if self._revision == self.belonging.revision:
            return
        self._revision = self.belonging.revision
        for path in sorted(filter(self.belonging.must_stay, self._made), reverse=True):
            with suppress(OSError):
                self._take_back(path)
        for path in sorted(path for path in self.held if not self.belonging.must_stay(path)):
            self.seen.pop(path, None)
            self._look_at(path)

    def _take_back(self, path: str) -> None:
        real, copy = self.real.entry(path), self.copy.entry(path)
        if is_same_inode(real, copy) or not has_changed(self.seen[path][0], real):
            self.real.remove(path)
            self._made.remove(path)
            self.held.add(path)
            self.seen[path] = None, copy

    # -- one path -----------------------------------------------------------------------------------

    def _look_at(self, path: str, in_real: int = 0, in_copy: int = 0) -> None:
        """Pass on the change of a path. ``in_real`` and ``in_copy`` are the events of the two sides."""
        try:
            real, copy = self.real.entry(path), self.copy.entry(path)
        except OSError:
            return
        old_real, old_copy = self.seen.get(path, (None, None))
        by_her, by_container = has_changed(old_real, real), has_changed(old_copy, copy)
        if is_same_inode(real, copy):
            by_her = by_container = False
            if in_real & inotify.MODIFY:  # it has her work in it now, and is never taken back
                self._made.discard(path)
        elif is_same_inode(old_real, old_copy):
            by_her, by_container = not is_same_inode(old_real, real), not is_same_inode(old_copy, copy)
        elif path in self._hers:  # two writes can leave the same size and time
            by_her |= bool(in_real & inotify.MODIFY)
        elif path in self._made:
            by_container |= bool(in_copy & inotify.MODIFY)
        if by_her and real is None and copy is not None and not is_same_inode(old_copy, copy):
            self._forget(path)  # she has deleted it, and a container has written it anew
            by_her, by_container = False, True
        is_busy = (in_real | in_copy) == inotify.MODIFY and path not in self.held and path not in self._hers
        if is_busy and (by_her or by_container) and max(_size(real), _size(copy)) > LARGE_BYTES:
            self._postponed.add(path)
            return
        self._note_folder(path, copy)
        if by_her:
            self._pass_to_copy(path, real, copy)
        elif by_container:
            self._pass_to_her(path, real, copy)
        else:
            self._pass_rights(path, real, copy)
        is_new = by_her or by_container or (in_real | in_copy) & inotify.CREATE  # inodes are used again
        if real is None and copy is None:
            self._forget(path)
        elif is_new and (is_folder(real) or is_folder(copy)):
            self._watch_new_folder(path)

    def _watch_new_folder(self, path: str) -> None:
        """Watch a folder and those in it, and look at what has happened there before."""
        self.watch(path)
        self._look_into(path, is_deep=False)
        with suppress(OSError):
            for inner, entry in self.copy.entries_in(path).items():
                if is_folder(entry):
                    self._watch_new_folder(inner)

    def _forget(self, path: str) -> None:
        self.seen.pop(path, None)
        self._set_changed(path, False)
        self.belonging.set_written(path, False)
        for paths in (self.held, self._made):
            paths.discard(path)

    def _note_folder(self, path: str, copy: Entry | None) -> None:
        is_foreign = copy is not None and is_folder(copy) and copy.owner[0] != self._user
        is_closed = copy is not None and not copy.mode & stat.S_IXOTH
        self.belonging.set_folder(path, is_foreign=is_foreign and self._protects, is_closed=is_closed)

    def _set_changed(self, path: str, is_changed: bool) -> None:
        if not is_changed:
            self.changed.discard(path)
            if watch := self._read_watches.pop(path, None):
                self._watches.remove(self.real, watch)
        elif path not in self.changed:
            self.changed.add(path)
            self.belonging.set_written(path)
            if is_file(self.seen[path][0]) and not is_cache(path):
                self._read_watches[path] = self._watches.add(self.real, path, inotify.ACCESS)

    def _pass_rights(self, path: str, real: Entry | None, copy: Entry | None) -> None:
        old_real, old_copy = self.seen.get(path, (None, None))
        if real and copy and old_real and old_copy and not is_same_inode(real, copy):
            with suppress(OSError):
                if (real.mode, real.owner) != (old_real.mode, old_real.owner):
                    self.copy.set_rights(path, real)
                elif path in self._made and (copy.mode, copy.owner) != (old_copy.mode, old_copy.owner):
                    self.real.set_rights(path, copy)
        self.seen[path] = real, copy

    def _pass_to_copy(self, path: str, real: Entry | None, copy: Entry | None) -> None:
        """Repeat in the copy what she or her tests have done. The later write wins, as in one folder."""
        old_real, _ = self.seen.get(path, (None, None))
        self._forget(path)
        try:
            if is_folder(copy) and not is_folder(real):
                self._look_into(path, is_deep=True)
            is_replaceable = real is not None and is_folder(real) == is_folder(copy)
            if not is_replaceable and path not in self.mounted:
                self.copy.remove_all(path)
            if real is not None:
                self._put_into_copy(path, real, was_same_inode=is_same_inode(old_real, real))
            self.seen[path] = real, self.copy.entry(path)
        except FileNotFoundError, FileExistsError, NotADirectoryError:
            self.seen[path] = old_real, copy  # one side has changed again, so another event comes
        except OSError as error:
            self.seen[path] = real, copy
            with suppress(OSError):  # what the failure has left of it must not reach her as a change
                self.seen[path] = real, self.copy.entry(path)
            if not isinstance(error, PermissionError):  # then containers could not read it either
                self.problem = self.problem or f"{self.source.parent / path}: {error.strerror}"

    def _put_into_copy(self, path: str, real: Entry, *, was_same_inode: bool) -> None:
        self._make_parents(path, self.copy, self.real)
        copy = self.copy.entry(path)
        # An old file under a new name is still hers, and so is the journal of her own running server.
        is_old = real.modified_ns < self._began_ns or real.owner[0] != self._user
        is_old = is_old or path in self._hers or real.inode in self._her_inodes
        if self._protects and not is_folder(real) and (is_old or self.belonging.files_named_in(path)):
            self._hers.add(path)
            self._her_inodes.add(real.inode)
        if is_folder(real):
            if copy is None:
                self.copy.make_folder(path, real)
        elif is_file(real) and is_file(copy) and (was_same_inode or path in self.mounted):
            self._own_writes.add(path)
            self.copy.rewrite_from(self.real, path, real)
        elif not (is_file(real) or stat.S_ISLNK(real.mode)):
            self.copy.link_from(self.real, path, replaces=True)
        else:
            may_share = self._delivers and path not in self._hers
            if not (may_share and self.copy.link_from(self.real, path, replaces=copy is not None)):
                self.copy.copy_from(self.real, path, real, replaces=True)

    def _pass_to_her(self, path: str, real: Entry | None, copy: Entry | None) -> None:
        """Repeat in her folder what a container has done, if that harms nothing of hers."""
        was_same_inode = is_same_inode(self.seen.get(path, (None, None))[1], copy)
        self.seen[path] = real, copy
        if is_folder(real) and not is_folder(copy):
            self._look_into(path, is_deep=True)
        try:
            if is_folder(real) and is_folder(copy):
                self._set_changed(path, False)
            elif real is not None and (path in self._hers or not self._delivers):
                self._set_changed(path, True)
                self._replace_report(path, real, copy)
            elif copy is None:
                self.real.remove_unchanged(path, real)
                self._forget(path)
            elif real is None and self._must_stay(path):
                self.held.add(path)
            else:
                self._deliver(path, real, copy, was_same_inode=was_same_inode)
        except OSError:
            if copy is not None and real is None:
                self.held.add(path)
            elif copy is not None:
                self._set_changed(path, True)

    def _must_stay(self, path: str) -> bool:
        # A database writes its log before its data, so that file may only be open by now.
        if path not in self.held:
            for file in self.belonging.files_named_in(path):
                if self.copy.is_open_for_writing(file):
                    self.belonging.set_written(file)
        return not self._delivers or self.belonging.must_stay(path)

    def _deliver(self, path: str, real: Entry | None, copy: Entry, *, was_same_inode: bool) -> None:
        self._make_parents(path, self.real, self.copy)
        if real is not None and is_folder(real) != is_folder(copy):
            self.real.remove_unchanged(path, real)
            real = None
        if is_folder(copy):
            self.real.make_folder(path, copy)
        elif is_file(real) and is_file(copy) and was_same_inode:
            try:
                self.real.rewrite_from(self.copy, path, copy)
            finally:  # what a full disk has left of it is no change of hers
                self.seen[path] = self.real.entry(path), copy
        elif not self.real.link_from(self.copy, path, replaces=real or False):
            self.real.copy_from(self.copy, path, copy, replaces=real or False)
        self.seen[path] = self.real.entry(path), copy
        self._hers.discard(path)
        self.held.discard(path)
        self._set_changed(path, False)
        self._made.add(path)

    def _make_parents(self, path: str, target: Tree, source: Tree) -> None:
        """Create the folders of a path that the other side has deleted, or has not got yet."""
        parent = posixpath.dirname(path)
        if parent and target.entry(parent) is None and (like := source.entry(parent)):
            self._make_parents(parent, target, source)
            target.make_folder(parent, like)
            self.seen[parent] = self.real.entry(parent), self.copy.entry(parent)
            self._set_changed(parent, False)
            self.held.discard(parent)
            if target is self.real:
                self._made.add(parent)
            self.watch(parent)
            self._postponed.update(source.entries_in(parent))

    def _replace_report(self, path: str, real: Entry, copy: Entry | None) -> None:
        """Let tests in a container replace their old report. The kernel does not tell who has written it."""
        if not (self._delivers and copy and is_file(real) and is_file(copy)):
            return
        if not is_test_report(self.copy, path):
            return
        self._set_changed(path, False)  # or this would count as a stale read
        if is_test_report(self.real, path):
            self.real.copy_from(self.copy, path, copy._replace(owner=real.owner), replaces=real)
            self.seen[path] = self.real.entry(path), copy
            self.belonging.set_written(path, False)
        else:
            self._set_changed(path, True)


def _size(entry: Entry | None) -> int:
    return entry.size if entry else 0
