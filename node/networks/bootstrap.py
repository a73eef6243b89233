"""Creates what a node has before its user does anything: its identity and the predefined networks."""

from __future__ import annotations

import random

import msgspec

from shoal.kvstore.store import Compare, Put, Transaction
from shoal.stored_formats import RECORD, UnknownFormat

from ..errors import Conflict, Failed, Unavailable
from ..interfaces import Clock
from ..model.ids import local_id, swarm_id
from ..model.network import DEFAULT_BRIDGE, GATEWAY_BRIDGE, PREDEFINED_NAMES, NetworkSpec, Subnet
from ..model.times import rfc3339
from ..state import keys
from ..state.codec import Undecodable, decode, encode
from ..state.store_cache import StoreCache
from ..state.transactions import NewNetwork
from .lifecycle import NetworkLifecycle

INGRESS = "ingress"
RETRY_S = 1.0
KEY_BYTES = 32
DEFAULT_POOLS = ("10.0.0.0/8",), 24
INGRESS_SUBNET = Subnet(subnet="10.0.0.0/24", gateway="10.0.0.1", given=True, gateway_given=True)

_BRIDGE = "com.docker.network.bridge."
_DEFAULT_BRIDGE_OPTIONS = {
    _BRIDGE + "default_bridge": "true",
    _BRIDGE + "enable_icc": "true",
    _BRIDGE + "enable_ip_masquerade": "true",
    _BRIDGE + "host_binding_ipv4": "0.0.0.0",  # noqa: S104 - the engine's text, bound by nobody
    _BRIDGE + "name": "docker0",
    "com.docker.network.driver.mtu": "1500",
}
_GATEWAY_BRIDGE_OPTIONS = {
    _BRIDGE + "enable_icc": "false",
    _BRIDGE + "enable_ip_masquerade": "true",
    _BRIDGE + "name": GATEWAY_BRIDGE,
}


class Identity(msgspec.Struct, frozen=True):
    """The ids of a node, for its engine and for its swarm. They stay the same across restarts."""

    engine_id: str
    node_id: str
    private_key: bytes = b""
    """Opens what others have sealed for this node (X25519)."""


async def refuse_newer_records(own: StoreCache) -> None:
    """Raises Failed if a newer Shoal has written to the node's own store.

    A start without these records would delete the files, addresses and layers that belong to them.
    """
    for key in list(own.view.undecodable):
        if (stored := await own.store.get(key)) is not None:
            try:
                RECORD.checked(stored.value, f"{key} in the node's own store")
            except UnknownFormat as error:
                raise Failed(str(error)) from None


async def load_identity(own: StoreCache, rng: random.Random, key_rng: random.Random) -> Identity:
    """The node's identity from its own store; a new one when it starts for the first time. Raises Failed.

    Nobody can guess what ``key_rng`` gives.
    """
    stored = await own.store.get(keys.IDENTITY)
    if stored is None:
        text = local_id(rng)
        found = Identity(f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:32]}", swarm_id(rng))
    else:
        try:
            found = decode(stored.value, Identity)
        except Undecodable as error:
            raise Failed(f"{keys.IDENTITY} in the node's own store cannot be read: {error}") from None
    if not found.private_key:
        found = msgspec.structs.replace(found, private_key=key_rng.randbytes(KEY_BYTES))
        as_seen = Compare(keys.IDENTITY, stored.modified if stored is not None else 0)
        await own.store.commit(Transaction((as_seen,), (Put(keys.IDENTITY, encode(found)),)))
    return found


async def create_predefined_networks(
    lifecycle: NetworkLifecycle, clock: Clock, rng: random.Random, *, icc: bool = True
) -> None:
    """Create bridge, host and none, where they do not exist yet.

    ``icc``: containers on the default bridge may talk with each other; it counts when that bridge is created.
    """
    options = {**_DEFAULT_BRIDGE_OPTIONS, _BRIDGE + "enable_icc": "true" if icc else "false"}
    for spec in (
        NetworkSpec(name=DEFAULT_BRIDGE, driver="bridge", options=options),
        NetworkSpec(name="host", driver="host"),
        NetworkSpec(name="none", driver="null"),
    ):
        await _create_missing(spec, lifecycle, clock, rng)


async def create_gateway_bridge(lifecycle: NetworkLifecycle, clock: Clock, rng: random.Random) -> None:
    """Create docker_gwbridge when the node enters its first swarm. It stays when the node leaves."""
    spec = NetworkSpec(name=GATEWAY_BRIDGE, driver="bridge", options=_GATEWAY_BRIDGE_OPTIONS)
    await _create_missing(spec, lifecycle, clock, rng)


async def _create_missing(
    spec: NetworkSpec, lifecycle: NetworkLifecycle, clock: Clock, rng: random.Random
) -> None:
    if lifecycle.caches["local"].view.index.named.get(spec.name) is None:
        predefined = spec.name in PREDEFINED_NAMES
        await lifecycle.create(spec, NewNetwork(local_id(rng), rfc3339(clock.wall()), "local", predefined))


async def create_ingress_network(lifecycle: NetworkLifecycle, clock: Clock, rng: random.Random) -> None:
    """Create the swarm's first network as soon as the store can be reached, if no other manager has."""
    swarm = lifecycle.caches["swarm"]
    await swarm.until(lambda view: view.revision > 0)
    while swarm.view.index.named.get(INGRESS) is None:
        formed = swarm.view.swarm
        has_own_pools = formed is not None and (formed.address_pools, formed.subnet_size) != DEFAULT_POOLS
        subnets = () if has_own_pools else (INGRESS_SUBNET,)
        spec = NetworkSpec(name=INGRESS, driver="overlay", subnets=subnets, ingress=True)
        try:
            await lifecycle.create(spec, NewNetwork(swarm_id(rng), rfc3339(clock.wall()), "swarm"))
        except Conflict:
            return  # another node was first
        except Unavailable:
            await clock.sleep(RETRY_S)
        else:
            return
