"""Reads all keys with a prefix from etcd, in pages that belong to one revision.

etcd limits a page by its number of keys, not by its size. So the number follows the size of the last page.
"""

from aetcd import rpc

from .errors import StoreUnavailable
from .etcd_connection import EtcdConnection, EtcdRefused
from .etcd_messages import decode_key_value, prefix_range
from .store import KeyValue, PrefixSnapshot

PAGE_BYTES = 8 << 20
PAGE_KEYS_MIN = 16
"""This many of the largest values still arrive well within the timeout of a call."""
PAGE_KEYS_MAX = 256


async def list_prefix(etcd: EtcdConnection, prefix: str) -> PrefixSnapshot:
    """Return the keys that start with ``prefix``. Raises StoreError."""
    first, end = prefix_range(prefix)
    items: list[KeyValue] = []
    revision, limit = 0, PAGE_KEYS_MIN
    while True:
        request = rpc.RangeRequest(key=first, range_end=end, limit=limit, revision=revision)
        try:
            page = await etcd.call_idempotent(etcd.kv.Range, request)
        except StoreUnavailable:
            if limit == PAGE_KEYS_MIN:
                raise
            limit = PAGE_KEYS_MIN  # large values may have followed small ones
            continue
        except EtcdRefused as refused:
            if not revision:
                raise
            raise StoreUnavailable(f"a list of keys broke off: {refused}") from refused  # by a compaction
        revision = revision or page.header.revision
        new = [*map(decode_key_value, page.kvs)]
        items += new
        if not page.more:
            return PrefixSnapshot(revision, tuple(items))
        first = page.kvs[-1].key + b"\0"
        fitting = PAGE_BYTES * len(new) // max(1, sum(len(item.value) for item in new))
        limit = max(PAGE_KEYS_MIN, min(fitting, 4 * limit, PAGE_KEYS_MAX))
