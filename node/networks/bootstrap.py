"""Creates a node's initial state: its identity and the predefined networks."""

import random

import msgspec

from shoal.kvstore.store import Compare, Put, Transaction
from shoal.system.versions.stored_formats import RECORD, UnknownFormat

from ..errors import Conflict, Failed, Unavailable
from ..interfaces import Clock
from ..model.choices import new_id, record_choice, values_reserved_for_replay
from ..model.ids import random_local_object_id, random_swarm_object_id
from ..model.network import DEFAULT_BRIDGE, GATEWAY_BRIDGE, PREDEFINED_NAMES, NetworkSpec, Subnet
from ..model.times import format_rfc3339
from ..state import keys
from ..state.codec import UndecodableRecord, decode, encode
from ..state.store_cache import StoreCache
from ..state.transactions import NewNetworkProperties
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
    _BRIDGE + "host_binding_ipv4": "0.0.0.0",  # noqa: S104 - the engine's default; nothing binds to it
    _BRIDGE + "name": "docker0",
    "com.docker.network.driver.mtu": "1500",
}
_GATEWAY_BRIDGE_OPTIONS = {
    _BRIDGE + "enable_icc": "false",
    _BRIDGE + "enable_ip_masquerade": "true",
    _BRIDGE + "name": GATEWAY_BRIDGE,
}


class PersistentNodeIdentity(msgspec.Struct, frozen=True):
    """A node's engine id, swarm node id and private key. They persist across restarts."""

    engine_id: str
    node_id: str
    private_key: bytes = b""
    """The X25519 key that decrypts what other nodes have sealed for this node."""


async def check_no_records_from_newer_version(own: StoreCache) -> None:
    """Raise Failed if a newer version of Shoal has written to the node's own store.

    This version cannot read such records. If the node started anyway, it would delete their files, addresses
    and image layers as unused.
    """
    for key in list(own.view.undecodable):
        if (stored := await own.store.get(key)) is not None:
            try:
                RECORD.check_json_version(stored.value, f"{key} in the host's own store")
            except UnknownFormat as error:
                raise Failed(str(error)) from None


async def load_identity(
    own: StoreCache, rng: random.Random, key_rng: random.Random
) -> PersistentNodeIdentity:
    """Load the node's identity from its own store, or create it on the first start. Raises Failed.

    ``key_rng`` generates the private key, so it must be unpredictable.
    """
    stored = await own.store.get(keys.IDENTITY)
    if stored is None:
        text, node_id = (
            new_id(rng, random_local_object_id, "the engine"),
            new_id(rng, random_swarm_object_id, "the node"),
        )
        found = PersistentNodeIdentity(
            f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:32]}", node_id
        )
    else:
        try:
            found = decode(stored.value, PersistentNodeIdentity)
        except UndecodableRecord as error:
            raise Failed(f"{keys.IDENTITY} in the host's own store cannot be read: {error}") from None
    if not found.private_key:
        found = msgspec.structs.replace(found, private_key=key_rng.randbytes(KEY_BYTES))
        as_seen = Compare(keys.IDENTITY, stored.modified if stored is not None else 0)
        await own.store.commit(Transaction((as_seen,), (Put(keys.IDENTITY, encode(found)),)))
    return found


async def create_predefined_networks(
    lifecycle: NetworkLifecycle, clock: Clock, rng: random.Random, *, icc: bool = True
) -> None:
    """Create Docker's predefined networks `bridge`, `host` and `none`, unless they exist.

    ``icc`` allows traffic between containers on `bridge`. It has no effect if that network already exists.
    """
    options = {**_DEFAULT_BRIDGE_OPTIONS, _BRIDGE + "enable_icc": "true" if icc else "false"}
    for spec in (
        NetworkSpec(name=DEFAULT_BRIDGE, driver="bridge", options=options),
        NetworkSpec(name="host", driver="host"),
        NetworkSpec(name="none", driver="null"),
    ):
        await _create_network_if_missing(spec, lifecycle, clock, rng)


async def create_gateway_bridge(lifecycle: NetworkLifecycle, clock: Clock, rng: random.Random) -> None:
    """Create docker_gwbridge when the node enters its first swarm. It stays when the node leaves."""
    spec = NetworkSpec(name=GATEWAY_BRIDGE, driver="bridge", options=_GATEWAY_BRIDGE_OPTIONS)
    await _create_network_if_missing(spec, lifecycle, clock, rng)


async def _create_network_if_missing(
    spec: NetworkSpec, lifecycle: NetworkLifecycle, clock: Clock, rng: random.Random
) -> None:
    if lifecycle.caches["local"].view.index.named.get(spec.name) is None:
        identity, predefined = (
            new_id(rng, random_local_object_id, f"network {spec.name}"),
            spec.name in PREDEFINED_NAMES,
        )
        await lifecycle.create(
            spec, NewNetworkProperties(identity, format_rfc3339(clock.wall()), "local", predefined)
        )


def _takes_subnet_from_pool(lifecycle: NetworkLifecycle, rng: random.Random, identity: str) -> bool:
    if (formed := lifecycle.caches["swarm"].view.swarm) is not None:
        return (formed.address_pools, formed.subnet_size) != DEFAULT_POOLS
    if not lifecycle.has_own_swarm_pools:
        return False
    # Up to release 0.6.0, ingress ignored the setting. Its recordings have the id, but not this choice.
    is_replayed = identity in values_reserved_for_replay(rng)
    return (
        record_choice(rng, f"origin of the subnet of {identity}", "fixed" if is_replayed else "pool")
        == "pool"
    )


async def create_ingress_network(lifecycle: NetworkLifecycle, clock: Clock, rng: random.Random) -> None:
    """Create the ingress network once the store is reachable, unless another manager already has."""
    swarm = lifecycle.caches["swarm"]
    await swarm.wait_until(lambda view: view.revision > 0)
    while swarm.view.index.named.get(INGRESS) is None:
        identity = new_id(rng, random_swarm_object_id, f"network {INGRESS}")
        subnets = () if _takes_subnet_from_pool(lifecycle, rng, identity) else (INGRESS_SUBNET,)
        spec = NetworkSpec(name=INGRESS, driver="overlay", subnets=subnets, ingress=True)
        try:
            await lifecycle.create(
                spec, NewNetworkProperties(identity, format_rfc3339(clock.wall()), "swarm")
            )
        except Conflict:
            return  # another manager won the race
        except Unavailable:
            await clock.sleep(RETRY_S)
        else:
            return
