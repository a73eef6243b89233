"""Reads and changes which swarm a stopped node belongs to, in its own store.

All functions raise StoreError, and UndecodableRecord.
"""

import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from msgspec.structs import replace

from shoal.cluster.stored_data import STATE
from shoal.kvstore.sqlite import SqliteStore
from shoal.kvstore.store import Put, Transaction
from shoal.node.config import NodeConfig
from shoal.node.model.swarm import LocalSwarmMembershipRecord
from shoal.node.state import keys
from shoal.node.state.codec import decode, encode


async def store_of_node(config: NodeConfig) -> tuple[str, ...]:
    """Return the endpoints of the store of the swarm that a node will start in; () if it is in no swarm."""
    if not (config.directory / STATE).exists():
        return config.store
    async with _open_own_store(config) as own:
        stored = await own.get(keys.ENROLMENT)
    return config.store if stored is None else decode(stored.value, LocalSwarmMembershipRecord).store


async def change_store_of_node(config: NodeConfig, new_endpoint: Callable[[str], str]) -> None:
    """Replace each endpoint that a node has saved of its swarm's store."""
    if not (config.directory / STATE).exists():
        return
    async with _open_own_store(config) as own:
        if (stored := await own.get(keys.ENROLMENT)) is not None:
            enrolment = decode(stored.value, LocalSwarmMembershipRecord)
            changed = replace(enrolment, store=tuple(map(new_endpoint, enrolment.store)))
            await own.commit(Transaction((), (Put(keys.ENROLMENT, encode(changed)),)))


@asynccontextmanager
async def _open_own_store(config: NodeConfig) -> AsyncIterator[SqliteStore]:
    own = SqliteStore(config.directory / STATE, time.monotonic, keys.is_durable)
    try:
        yield own
    finally:
        await own.close()
