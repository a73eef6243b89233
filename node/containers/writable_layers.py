"""Saves the files and logs of containers in the node's own store, so that they survive a crash of the node.

Changes are collected for 0.2 s and then written together. They are loaded again when the node restarts.

As on a real host, changes made just before a power cut may be lost (moby keeps a container's writable layer
and its json-file log below /var/lib/docker).
"""

import asyncio
from collections.abc import Container, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import pairwise
from urllib.parse import quote, unquote

import msgspec

from shoal.kvstore.errors import StoreError
from shoal.kvstore.store import OPERATIONS_MAX, VALUE_BYTES_MAX, Delete, Put, Store, Transaction
from shoal.system.decoding import prepared

from ..interfaces import Clock
from ..model.output import Output
from ..runtime.console import Console
from ..runtime.runtime import PersistableFiles
from ..state import keys
from ..tasks import TaskScope

VOLUMES = "volumes"
"""The id of the layer that holds the files of all volumes; other layers use their container's id."""
WRITE_AFTER_S = 0.2
"""Changes within this time are written together."""
RETRY_S = 1.0
"""The retry interval while the store is unavailable or full."""
SEGMENT_BYTES_MAX = 16_384
SEGMENT_LINES_MAX = 1_000
"""A log is saved in segments of at most this size. Each new line rewrites the last segment."""

_LOG = "log/"
_FILES = "files/"
_segments = msgspec.msgpack.Decoder(prepared(list[Output]))


@dataclass(slots=True, eq=False)
class WritableLayer:
    """A container's current files and log, together with the copy that was last saved in the node's store."""

    console: Console
    files: PersistableFiles
    saved: dict[str, bytes]
    """The values currently in the store, by key suffix."""
    segments: dict[int, bytes] = field(default_factory=dict)
    """The log in segments, by the number of their first line; the last one still grows."""

    def serialize_for_store(self) -> dict[str, bytes]:
        """Serialize the container's current files and log into key-value pairs for the store.

        The keys are relative to the container's key prefix.
        """
        written = {_FILES + quote_path(name): data for name, data in self.files.files_to_save().items()}
        return written | {f"{_LOG}{number:012}": data for number, data in self._update_log_segments().items()}

    def _update_log_segments(self) -> Mapping[int, bytes]:
        first = self.console.forgotten
        for number, following in list(pairwise(self.segments)):
            if following <= first:
                del self.segments[number]
        begin = max([*self.segments, first])
        lines = self.console.log_lines_from(begin)
        if begin == first:
            self.segments = {}
        while lines:
            length = lines_in_next_log_segment(lines)
            self.segments[begin] = msgspec.msgpack.encode(lines[:length])
            begin, lines = begin + length, lines[length:]
        return self.segments

    def load_saved_state(self) -> None:
        """Restore the container's files and log from the copy that was saved in the node's store."""
        self.files.restore_saved_files(
            {
                unquote_path(name.removeprefix(_FILES)): data
                for name, data in self.saved.items()
                if name.startswith(_FILES)
            }
        )
        logs = sorted(name for name in self.saved if name.startswith(_LOG))
        self.segments = {int(name.removeprefix(_LOG)): self.saved[name] for name in logs}
        if self.segments:
            lines = [line for data in self.segments.values() for line in _segments.decode(data)]
            self.console.preload_saved_log(min(self.segments), lines)


class WritableLayerStore:
    """Loads, saves and removes the writable layers of a node's containers."""

    def __init__(self, store: Store, clock: Clock, tasks: TaskScope) -> None:
        self._store = store
        self._clock = clock
        self._tasks = tasks
        self._layers: dict[str, WritableLayer] = {}
        self._loaded: dict[str, dict[str, bytes]] = {}
        """The values read from the store at startup, by container id."""
        self._changed: dict[str, None] = {}
        self._removed: dict[str, dict[str, bytes]] = {}
        """The stored values of removed containers that are yet to be deleted."""
        self._lock = asyncio.Lock()
        self._writing = False
        self._closed = False
        self._history_bytes = 0

    async def restore_from_store(self, containers: Container[str]) -> None:
        """Load the saved files and logs of all containers when the node starts.

        Data that belongs to containers which no longer exist is scheduled for deletion.
        """
        for item in (await self._store.list(keys.DISKS)).items:
            identity, _, name = item.key.removeprefix(keys.DISKS).partition("/")
            where = self._loaded if identity == VOLUMES or identity in containers else self._removed
            where.setdefault(identity, {})[name] = item.value
        if self._removed:
            self._schedule_flush()

    def restore_layer_and_autosave(self, identity: str, console: Console, files: PersistableFiles) -> None:
        """Restore a container's files and log from the store, and save their changes from now on."""
        layer = self._layers[identity] = WritableLayer(console, files, self._loaded.pop(identity, {}))
        layer.load_saved_state()

        def changed() -> None:
            self._changed[identity] = None
            self._schedule_flush()

        console.listeners.append(changed)
        files.listeners.append(changed)

    def remove(self, identity: str) -> None:
        """Stop saving a removed container's files and log, and schedule their deletion from the store."""
        layer = self._layers.pop(identity, None)
        self._changed.pop(identity, None)
        if layer is not None:
            layer.console.listeners.clear()
            layer.files.listeners.clear()
            if layer.saved:
                self._removed[identity] = layer.saved
                self._schedule_flush()

    def close(self) -> None:
        """Stop scheduling saves of the containers' files and logs, because the node is shutting down."""
        self._closed = True

    def _schedule_flush(self) -> None:
        if not self._writing and not self._closed:
            self._writing = True
            self._tasks.start(self._flush_after_delay(), "writable layers")

    async def _flush_after_delay(self) -> None:
        delay = WRITE_AFTER_S
        while self._changed or self._removed:
            await self._clock.sleep(delay)
            delay = WRITE_AFTER_S if await self.write() else RETRY_S
        self._writing = False

    async def write(self) -> bool:
        """Write all unsaved changes of the containers' files and logs to the node's store.

        Return False if the store is unavailable or full.
        """
        async with self._lock:
            try:
                while self._changed:
                    await self._save_layer(next(iter(self._changed)))
                while self._removed:
                    identity, saved = next(iter(self._removed.items()))
                    await self._write_changed_keys(identity, saved, {})
                    del self._removed[identity]
            except StoreError:
                return False
        return True

    async def _save_layer(self, identity: str) -> None:
        layer = self._layers[identity]
        del self._changed[identity]
        try:
            await self._write_changed_keys(identity, layer.saved, layer.serialize_for_store())
        except StoreError:
            if identity in self._layers:
                self._changed[identity] = None
            raise

    async def _write_changed_keys(
        self, identity: str, saved: dict[str, bytes], content: Mapping[str, bytes]
    ) -> None:
        """Save a container's files and log in the store, writing only the keys that have changed.

        ``content`` is the new data. The dict ``saved`` mirrors the store, and is updated after each write.
        """
        for names in changed_keys_in_batches(saved, content):
            changes = [
                Put(keys.disk(identity) + name, content[name])
                if name in content
                else Delete(keys.disk(identity) + name)
                for name in names
            ]
            result = await self._store.commit(Transaction((), tuple(changes)))
            for name in names:
                if name in content:
                    saved[name] = content[name]
                    self._history_bytes += len(content[name])
                else:
                    del saved[name]
            if self._history_bytes > VALUE_BYTES_MAX:  # nobody reads earlier versions
                self._history_bytes = 0
                await self._store.compact(result.revision)


def changed_keys_in_batches(saved: Mapping[str, bytes], content: Mapping[str, bytes]) -> Iterator[list[str]]:
    """Yield the store keys that must be written or deleted to turn ``saved`` into ``content``.

    The keys come in batches, each small enough for one transaction.
    """
    changed = [name for name, data in content.items() if saved.get(name) != data]
    portion: list[str] = []
    size = 0
    for name in [*(name for name in saved if name not in content), *changed]:
        length = len(content.get(name, b""))
        if len(portion) == OPERATIONS_MAX or size + length > VALUE_BYTES_MAX:
            yield portion
            portion, size = [], 0
        portion.append(name)
        size += length
    if portion:
        yield portion


def lines_in_next_log_segment(lines: list[Output]) -> int:
    """Return how many of these log lines go into the next log segment, which is saved as one store value."""
    size = 0
    for number, line in enumerate(lines[:SEGMENT_LINES_MAX]):
        size += len(line.data)
        if size >= SEGMENT_BYTES_MAX:
            return number + 1
    return min(len(lines), SEGMENT_LINES_MAX)


def quote_path(name: str) -> str:
    """Percent-encode a path for use in a store key."""
    return quote(name, errors="surrogateescape")


def unquote_path(name: str) -> str:
    """Decode a percent-encoded path from a store key."""
    return unquote(name, errors="surrogateescape")
