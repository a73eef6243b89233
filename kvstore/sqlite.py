"""Keeps a store in one SQLite file, for data that one node needs after a restart.

The keys are also kept in memory (mvcc.py). Each change is written to the file before watches see it.

The file has two tables: ``state`` (one row, the revision) and ``item`` (the current keys). History and leases
are not persisted: the watches and lease holders that need them end with the process, too.

Each revision is one SQLite transaction, in WAL mode. The kernel has the data when the call returns, so it
survives a crash of this process. Only a change of a durable key also waits for the disk. If the machine loses
power, the changes after the last durable change may be missing, but the rest is consistent
(sqlite.org/pragma.html#pragma_synchronous). A temporary store never waits for the disk, so a power failure
can damage it.
"""

import os
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from msgspec.structs import astuple

from shoal.system.machine import timeouts
from shoal.system.versions.stored_formats import STORE, UnknownFormat

from .errors import StoreError, StoreUnavailable
from .live import WatchableStore
from .mvcc import FIRST_REVISION, VersionedKeyValueState
from .store import KeyValue, WatchEventBatch

HISTORY_BATCHES_MAX = 256
"""Watches are in the same process and never reconnect, so more would only hold 1 KiB of memory each."""
APPLICATION = 0x6B767374
"""Marks a file as a store of this program: "kvst" (sqlite.org/pragma.html#pragma_application_id)."""

SCHEMA = f"""
BEGIN IMMEDIATE;
PRAGMA application_id = {APPLICATION};
PRAGMA user_version = {STORE.version};
CREATE TABLE state (revision INTEGER NOT NULL DEFAULT {FIRST_REVISION}) STRICT;
CREATE TABLE item (
    key TEXT PRIMARY KEY, value BLOB NOT NULL,
    created INTEGER NOT NULL, modified INTEGER NOT NULL, lease INTEGER NOT NULL
) STRICT;
INSERT INTO state DEFAULT VALUES;
COMMIT;
"""

LOCK_WAIT_S = 1.0
"""How long to wait on open for another process to release the file, for example one that is exiting."""

RESERVE_BYTES = 4 * 1024 * 1024
"""Size of a reserve file. It is deleted on a full disk, so that users can still free up space."""

CHECKPOINT_PAGES = 200
"""WAL pages between two checkpoints: few, so that no commit waits long."""


class SqliteJournal:
    """Saves a key-value store's changes in a SQLite file, which only one process can have open at a time."""

    def __init__(
        self, path: Path, is_durable: Callable[[str], bool] = lambda key: False, *, is_temporary: bool = False
    ) -> None:
        """Open the file, or create it, readable by its owner alone.

        Raises StoreError if the file cannot be used; the message says what to do.
        """
        self._path = path
        self._is_durable, self._is_temporary = is_durable, is_temporary
        self._reserve = path.with_name(f"{path.name}-reserve")
        with translate_open_errors(path):
            ensure_private_file(path)
            self._database = sqlite3.connect(
                path, isolation_level=None, timeout=LOCK_WAIT_S * timeouts.timeout_scale_factor()
            )
            try:
                self._prepare_database()
            except BaseException:
                self._database.close()
                raise

    def read(self) -> tuple[int, list[KeyValue]]:
        """Load the saved revision and key-value pairs from the file, and delete the keys that had a lease.

        Raises StoreError if the file is damaged.
        """
        with translate_open_errors(self._path):
            if (problem := self._query_scalar("PRAGMA quick_check(1)")) != "ok":
                raise sqlite3.DatabaseError(problem)
            self._database.execute("DELETE FROM item WHERE lease != 0")
            items = self._database.execute("SELECT key, value, created, modified, lease FROM item")
            return self._query_scalar("SELECT revision FROM state"), [KeyValue(*row) for row in items]

    def write(self, batch: WatchEventBatch) -> None:
        """Atomically save one revision's changes in the SQLite file. Raises StoreUnavailable on failure."""
        try:
            try:
                self._write(batch)
            except sqlite3.OperationalError as error:
                if error.sqlite_errorcode != sqlite3.SQLITE_FULL or not self._reserve.exists():
                    raise
                self._reserve.unlink()
                self._write(batch)
            else:
                self._reserve_spare_disk_space()
        except sqlite3.Error as error:
            raise StoreUnavailable(f"{self._path} cannot be written: {error}") from error

    def _write(self, batch: WatchEventBatch) -> None:
        self._choose_syncing(is_durable=any(self._is_durable(event.key) for event in batch.events))
        with self._database:  # it commits at the end, or rolls back
            self._database.execute("BEGIN IMMEDIATE")
            for event in batch.events:
                if event.item is None:
                    self._database.execute("DELETE FROM item WHERE key = ?", (event.key,))
                else:
                    self._database.execute("REPLACE INTO item VALUES (?, ?, ?, ?, ?)", astuple(event.item))
            self._database.execute("UPDATE state SET revision = ?", (batch.revision,))

    def _choose_syncing(self, *, is_durable: bool) -> None:
        if self._is_temporary:  # with NORMAL, each checkpoint stalls the event loop until the disk is done
            self._database.execute("PRAGMA synchronous = OFF")
        elif is_durable:
            self._database.execute("PRAGMA synchronous = FULL")
        else:
            self._database.execute("PRAGMA synchronous = NORMAL")

    def _reserve_spare_disk_space(self) -> None:
        """Reserve disk space in a spare file, which can be deleted to make room when the disk fills up.

        Does nothing if the file exists, or if the disk is already short of space.
        """
        if self._reserve.exists():
            return
        disk = os.statvfs(self._path)
        if disk.f_bavail * disk.f_frsize > 2 * RESERVE_BYTES:
            ensure_private_file(self._reserve)
            with suppress(OSError), self._reserve.open("r+b") as file:  # the space may be gone by now
                os.posix_fallocate(file.fileno(), 0, RESERVE_BYTES)

    def close(self) -> None:
        """Close the file."""
        self._database.close()

    def _prepare_database(self) -> None:
        # Set this before the first access: then SQLite keeps the lock, and the WAL index in memory.
        self._database.execute("PRAGMA locking_mode = EXCLUSIVE")
        application = self._query_scalar("PRAGMA application_id")
        version = self._query_scalar("PRAGMA user_version")
        empty = self._query_scalar("SELECT count(*) FROM sqlite_schema") == 0
        if not empty and application != APPLICATION:
            raise StoreError(f"{self._path} belongs to another program: name another file")
        if not empty:
            STORE.require_readable_version(version, self._path)
        self._database.execute("PRAGMA journal_mode = WAL")
        self._choose_syncing(is_durable=False)
        self._database.execute(f"PRAGMA wal_autocheckpoint = {CHECKPOINT_PAGES}")
        if empty:
            self._database.executescript(SCHEMA)

    def _query_scalar(self, query: str) -> Any:
        return self._database.execute(query).fetchone()[0]


def ensure_private_file(path: Path) -> None:
    """Make sure that the database file exists, and that only its owner can read and write it.

    SQLite gives its write-ahead log the same permissions. This function never opens an existing file, because
    closing it would release all of this process's locks on it (sqlite.org/howtocorrupt.html, section 2.2).
    """
    try:
        os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o600))
    except FileExistsError:
        path.chmod(0o600)


@contextmanager
def translate_open_errors(path: Path) -> Iterator[None]:
    """Turn errors from opening the file into a StoreError that says what to do."""
    try:
        yield
    except UnknownFormat as error:
        raise StoreError(str(error)) from None
    except OSError as error:
        raise StoreError(f"{path} cannot be opened: {error.strerror}") from error
    except sqlite3.OperationalError as error:
        if error.sqlite_errorcode == sqlite3.SQLITE_BUSY:
            raise StoreError(f"{path} is in use by another process: end that one first") from error
        raise StoreError(f"{path} cannot be opened: {error}") from error
    except sqlite3.Error as error:
        raise StoreError(f"{path} is damaged ({error}): move it away to start empty") from error


class SqliteStore(WatchableStore):
    """A key-value Store (kvstore/store.py) that is persisted in a SQLite file.

    No operation yields to the event loop. ``now()`` must return the event loop's time in seconds. Leases end
    when the store is closed.
    """

    def __init__(
        self,
        path: Path,
        now: Callable[[], float],
        is_durable: Callable[[str], bool] = lambda key: False,
        *,
        is_temporary: bool = False,
    ) -> None:
        """Open the store in the SQLite file ``path``, creating the file with mode 0600 if it is missing.

        ``is_durable`` tells for a key whether its changes must survive a power failure of the machine.
        ``is_temporary`` says that nobody will open the file after one.
        Raises StoreError if the file is unusable, for example because it is damaged.
        """
        self._journal = SqliteJournal(path, is_durable, is_temporary=is_temporary)
        mvcc = VersionedKeyValueState(self._journal.write, *self._journal.read(), HISTORY_BATCHES_MAX)
        super().__init__(mvcc, now, f"the store in {path}")

    async def close(self) -> None:
        await super().close()
        self._journal.close()
