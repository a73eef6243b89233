"""Implements `docker swarm init`, `join`, `leave` and `unlock`, and rejoins the swarm after a restart.

`init` creates a new store, and writes the swarm's record and join tokens to it. `join` asks a manager for
this node's role and the store's addresses. Both save an enrolment: the record of which swarm the node is in.

On startup, the node rejoins the swarm of its enrolment, or else the swarm in its configuration. `leave`
disconnects the containers from the swarm's networks, ends the node's membership, and clears the enrolment.

Error messages are the engine's (moby: daemon/cluster/errors.go, swarm.go).
"""

import asyncio
import random
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from shoal.kvstore.errors import StoreError
from shoal.kvstore.store import Put, Store, Transaction, absent
from shoal.system.machine import timeouts

from ..config import NodeConfig
from ..errors import Conflict, Failed, Forbidden, InvalidParameter, Unavailable
from ..interfaces import Clock, SwarmStoreProvider
from ..model.choices import new_id
from ..model.facts import SwarmMembershipInfo
from ..model.ids import random_swarm_object_id
from ..model.join_token import JoinTokens
from ..model.member import NodeRecord, Role
from ..model.network import EndpointRecord
from ..model.service import TaskRecord, TaskStatusRecord
from ..model.swarm import LocalSwarmMembershipRecord, SwarmRecord, SwarmSpec
from ..model.times import format_rfc3339
from ..stack.sandbox import Sandbox
from ..state import keys
from ..state.codec import UndecodableRecord, decode, encode
from ..state.store_cache import StoreCache
from ..state.view import Change
from ..swarm import node_changes
from ..swarm.settings import UNLOCK_PREFIX, unlock_key_digest
from ..swarm.swarm import Swarm
from ..tasks import TaskScope
from . import addresses
from .join_listener import ManagerUnreachable, ask_to_join
from .participation import SwarmBackgroundWorkRunner

ALREADY_IN = (
    'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.'
)
NOT_IN = "This node is not part of a swarm"
LOCKED = "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message."
TOO_SLOW = (
    "Timeout was reached before node joined. The attempt to join the swarm will continue in the background. "
    'Use the "docker info" command to see the current swarm status of your node.'
)
STORE_TIMEOUT_S = 15.0
"""How long a new store may take to start."""
RETRY_S = 0.1
JOIN_RETRY_S = 2.0
"""Delay between attempts to join in the background."""
SETTLING_S = 3.0
"""How long `docker swarm init` waits until the swarm has a leader."""


@dataclass(frozen=True, slots=True)
class SwarmAddressOptions:
    """The address and availability options of `docker swarm init` and `join`; "" means the default."""

    listen: str = ""
    advertise: str = ""
    data_path: str = ""
    availability: str = "active"


@dataclass(frozen=True, slots=True)
class SwarmInitOptions:
    """The options of `docker swarm init`."""

    spec: SwarmSpec
    address_options: SwarmAddressOptions = SwarmAddressOptions()
    address_pools: tuple[str, ...] = ()
    subnet_size: int = 24
    data_port: int = 0
    recovers: bool = False
    """--force-new-cluster: keep this manager's swarm, but without the other managers, which are lost."""


@dataclass(slots=True)
class SwarmLifecycle:
    """Creates, joins, leaves and unlocks swarms, and remembers across restarts which swarm the node is in."""

    config: NodeConfig
    own: StoreCache
    swarm: Swarm
    participation: SwarmBackgroundWorkRunner
    stores: SwarmStoreProvider
    host: Sandbox
    clock: Clock
    rng: random.Random
    tasks: TaskScope
    disconnect_containers: Callable[[], Awaitable[None]]
    """Disconnects all containers of this node from the swarm's networks."""
    _joining: asyncio.Task[None] | None = None
    _lock: str = ""
    """Digest of the unlock key that this manager needs after a restart, as saved in its enrolment."""

    def __post_init__(self) -> None:
        self.participation.cache.listeners.append(self._save_autolock_on_store_change)

    # -- the node starts --------------------------------------------------------------------------

    async def rejoin_on_startup(self, store: Store | None, identity: str) -> None:
        """On startup, rejoin the swarm that this node was in before. Raises Failed.

        If the node has no saved swarm state, but its configuration names a swarm, it enters that swarm. In
        that case ``store`` is the swarm's store, and ``identity`` becomes the node's id.
        """
        enrolment = await _load_swarm_membership(self.own.store)
        if enrolment is None and store is not None:
            role: Role = "manager" if self.config.role == "manager" else "worker"
            self.participation.join_listener.store = self.config.store
            node = self._new_node_record(identity, role, (self._lan_address, addresses.JOIN_PORT))
            self.participation.data_path.bind_swarm_port()
            await self.participation.enter_swarm(store, node, self.config.lease_s)
        elif enrolment is not None and enrolment.node is not None and not enrolment.lock:
            await self._enter_swarm(enrolment)
        else:
            self.participation.cache.is_present = False  # also if its configuration names a swarm
            if enrolment is not None and enrolment.lock:
                self.swarm.outside = SwarmMembershipInfo(state="locked")

    async def shut_down(self) -> None:
        """Stop the background work for the swarm when the node shuts down, without leaving the swarm."""
        await self.tasks.close()
        await self.participation.shut_down()

    # -- user commands ----------------------------------------------------------------------------

    async def create_swarm(self, new_swarm: SwarmInitOptions) -> str:
        """Create a swarm with this node as its only member, and return the node's id. Raises NodeError."""
        cache, me = self.participation.cache, self.participation.membership
        if new_swarm.recovers and me.is_manager:
            await cache.commit_change(lambda view: node_changes.demote_other_managers(view, me.record.id))
            return me.record.id
        self._check_not_in_swarm()
        address_options, interfaces = new_swarm.address_options, _interface_addresses(self.host)
        listens_at = addresses.listen_address(address_options.listen, interfaces)
        advertised = addresses.advertised_address(
            address_options.advertise, self._lan_address, listens_at[1], interfaces
        )
        data_port = addresses.check_data_path_address_and_port(
            address_options.data_path, new_swarm.data_port, interfaces
        )
        addresses.check_default_address_pools(new_swarm.address_pools, new_swarm.subnet_size)
        node_id = new_id(self.rng, random_swarm_object_id, "the node")
        node = self._new_node_record(node_id, "manager", advertised, address_options.availability)
        swarm = SwarmRecord(
            id=new_id(self.rng, random_swarm_object_id, "the swarm"),
            created=node.created,
            updated=node.created,
            spec=new_swarm.spec,
            address_pools=new_swarm.address_pools or self.config.default_addr_pool,
            subnet_size=new_swarm.subnet_size,
            data_port=data_port or self.config.data_port,
            authority=self.stores.create_certificate_authority("swarm"),
        )
        swarm = replace(swarm, unlock_key=self.swarm.settings.unlock_key(swarm, new_swarm.spec))
        # Bind first: a refusal must leave no store behind.
        self.participation.data_path.bind_swarm_port(swarm.data_port)
        try:
            where = await self.stores.start()
            await _write_initial_records(
                self.stores.create_store_client(where),
                swarm,
                self.swarm.settings.generate_join_tokens(swarm),
                self.clock,
            )
        except BaseException:
            self.participation.data_path.release_swarm_port()
            raise
        enrolment = LocalSwarmMembershipRecord(
            node=node, listens_at=listens_at, data_address=address_options.data_path
        )
        await self._enter_swarm(replace(enrolment, store=where, data_port=swarm.data_port), keep=True)
        try:
            async with timeouts.timeout(SETTLING_S):
                await cache.wait_until(lambda view: view.services.leader is not None)
        except TimeoutError:
            pass  # the swarm exists, and `docker node ls` shows its state
        return node.id

    async def join_swarm(
        self, address_options: SwarmAddressOptions, managers: tuple[str, ...], token: str
    ) -> None:
        """Join a swarm through one of its ``managers`` ("address:port"). Raises NodeError."""
        self._check_not_in_swarm()
        interfaces = _interface_addresses(self.host)
        listens_at = addresses.listen_address(address_options.listen, interfaces)
        advertised = addresses.advertised_address(
            address_options.advertise, self._lan_address, listens_at[1], interfaces
        )
        addresses.check_data_path_address_and_port(address_options.data_path, 0, interfaces)
        node_id = new_id(self.rng, random_swarm_object_id, "the node")
        node = self._new_node_record(node_id, "worker", advertised, address_options.availability)
        enrolment = LocalSwarmMembershipRecord(
            node=node, listens_at=listens_at, data_address=address_options.data_path
        )
        try:
            await self._join_through_managers(enrolment, managers, token)
        except ManagerUnreachable:
            self.swarm.outside = SwarmMembershipInfo(state="pending", node_address=advertised[0])
            self._joining = self.tasks.start(self._retry_join(enrolment, managers, token), "joining")
            raise Unavailable(TOO_SLOW) from None

    async def leave_swarm(self, *, force: bool) -> None:
        """Make this node leave its swarm, as `docker swarm leave` does.

        Raises Unavailable if the node is a manager and ``force`` is not set.
        """
        if self._joining is not None:
            self._joining.cancel()
            self._joining = None
        elif self.swarm.outside.state == "locked":
            if not force:
                raise Unavailable(LOCKED)
        elif not self.participation.cache.is_present:
            raise Unavailable(NOT_IN)
        else:
            if self.participation.membership.is_manager and not force:
                try:
                    found = self.swarm.nodes()
                except Failed:
                    found = ()
                node_changes.refuse_manager_leave(found)
            is_last = self.swarm.is_last_manager()
            where = self.participation.join_listener.store
            await self.participation.leave_swarm(self.disconnect_containers)
            if is_last and where != self.config.store:
                await self.stores.remove_stores(where)
        self.swarm.outside = SwarmMembershipInfo()
        await self._save_swarm_membership(LocalSwarmMembershipRecord())

    async def unlock_and_rejoin(self, key: str) -> None:
        """Rejoin a locked swarm after a restart, if ``key`` is its unlock key. Raises NodeError."""
        enrolment = await _load_swarm_membership(self.own.store)
        if self.swarm.outside.state != "locked" or enrolment is None:
            self.swarm.require_manager()
            raise Conflict("swarm is not locked")
        if not key.startswith(UNLOCK_PREFIX):
            raise InvalidParameter("invalid key string")
        if unlock_key_digest(key) != enrolment.lock:
            raise Forbidden("swarm could not be unlocked: invalid key provided")
        await self._enter_swarm(enrolment)

    # -- steps ------------------------------------------------------------------------------------

    def _check_not_in_swarm(self) -> None:
        if self.participation.cache.is_present or self.swarm.outside.state != "inactive":
            raise Unavailable(ALREADY_IN)

    async def _join_through_managers(
        self, enrolment: LocalSwarmMembershipRecord, managers: tuple[str, ...], token: str
    ) -> None:
        assert enrolment.node is not None
        last_error: ManagerUnreachable | None = None
        for manager in managers:
            try:
                answer = await ask_to_join(
                    self.host, _manager_address(manager, self.config), token, self.config.name
                )
            except ManagerUnreachable as error:
                last_error = error
                continue
            node = replace(enrolment.node, role=answer.role)
            enrolment = replace(enrolment, store=answer.store, node=node, data_port=answer.data_port)
            await self._enter_swarm(enrolment, keep=True)
            return
        raise last_error or Failed("no manager is given")

    async def _retry_join(
        self, enrolment: LocalSwarmMembershipRecord, managers: tuple[str, ...], token: str
    ) -> None:
        """Keep trying to join the swarm until a manager responds. A refusal is shown in `docker info`."""
        while True:
            await self.clock.sleep(JOIN_RETRY_S)
            try:
                await self._join_through_managers(enrolment, managers, token)
            except ManagerUnreachable:
                continue
            except (Failed, Unavailable) as error:
                self.swarm.outside = SwarmMembershipInfo(state="error", error=str(error))
            self._joining = None
            return

    async def _enter_swarm(self, enrolment: LocalSwarmMembershipRecord, *, keep: bool = False) -> None:
        """Connect this node to the swarm described by its membership record, ``enrolment``.

        If ``keep`` is set, the record is also saved, so that the node rejoins the swarm after a restart.
        """
        assert enrolment.node is not None
        self.participation.data_path.bind_swarm_port(enrolment.data_port, enrolment.data_address)
        if keep:
            await self._save_swarm_membership(enrolment)
        self.swarm.outside, self._lock = SwarmMembershipInfo(), enrolment.lock
        join_listener = self.participation.join_listener
        join_listener.store, join_listener.listens_at = enrolment.store, enrolment.listens_at
        store = self.stores.create_store_client(enrolment.store)
        await self.participation.enter_swarm(store, enrolment.node, self.config.lease_s)

    def _save_autolock_on_store_change(self, changes: tuple[Change, ...]) -> None:
        """Save whether this node must be unlocked after a restart (`--autolock`), and with which key.

        This is called when the swarm's store changes, because the unlock key or the node's role may have
        changed. Only a digest of the key is saved.
        """
        membership = self.participation.membership
        of_tasks = EndpointRecord | TaskRecord | TaskStatusRecord
        only_tasks = all(isinstance(change.after or change.before, of_tasks) for change in changes)
        if not self.participation.cache.is_present or only_tasks:
            return
        lock = unlock_key_digest(self.swarm.settings.swarm_record.unlock_key) if membership.is_manager else ""
        if lock != self._lock:
            self._lock = lock
            join_listener = self.participation.join_listener
            enrolment = LocalSwarmMembershipRecord(
                store=join_listener.store,
                node=membership.record,
                listens_at=join_listener.listens_at,
                lock=lock,
                data_port=self.participation.data_path.chosen,
                data_address=self.participation.data_path.address,
            )
            self.tasks.start(self._save_swarm_membership(enrolment), "lock")

    async def _save_swarm_membership(self, enrolment: LocalSwarmMembershipRecord) -> None:
        await self.own.store.commit(Transaction((), (Put(keys.ENROLMENT, encode(enrolment)),)))

    # -- addresses --------------------------------------------------------------------------------

    @property
    def _lan_address(self) -> str:
        return self.config.lan_address.partition("/")[0]

    def _new_node_record(
        self, identity: str, role: Role, advertised: addresses.Address, availability: str = "active"
    ) -> NodeRecord:
        return NodeRecord(
            id=identity,
            name=self.config.name,
            role=role,
            created=format_rfc3339(self.clock.wall()),
            lan_address=advertised[0],
            port=advertised[1],
            availability=availability,
        )


async def _load_swarm_membership(own_store: Store) -> LocalSwarmMembershipRecord | None:
    """Load the saved record of which swarm this node is in, if any. Raises Failed if it is unreadable."""
    stored = await own_store.get(keys.ENROLMENT)
    if stored is None:
        return None
    try:
        return decode(stored.value, LocalSwarmMembershipRecord)
    except UndecodableRecord as error:
        raise Failed(f"{keys.ENROLMENT} in the host's own store cannot be read: {error}") from None


async def _write_initial_records(store: Store, swarm: SwarmRecord, tokens: JoinTokens, clock: Clock) -> None:
    """Write the first records of a new swarm, as soon as its store answers. Raises Unavailable."""
    records = Put(keys.SWARM, encode(swarm)), Put(keys.JOIN_TOKENS, encode(tokens))
    deadline = timeouts.Deadline(STORE_TIMEOUT_S)
    try:
        while True:
            try:
                await store.commit(Transaction((absent(keys.SWARM),), records))
            except StoreError as error:
                if deadline.is_over():
                    raise Unavailable(f"the store of the new swarm does not answer: {error}") from None
                await clock.sleep(RETRY_S)
            else:
                return
    finally:
        await store.close()


def _manager_address(manager: str, config: NodeConfig) -> addresses.Address:
    """Parse a manager's "host:port". The host is an IP address, or the name of another host on the LAN."""
    host, _, port = manager.partition(":")
    neighbor = config.neighbors.get(host)
    return neighbor.lan_address if neighbor is not None else host, int(port or addresses.JOIN_PORT)


def _interface_addresses(host: Sandbox) -> Mapping[str, str]:
    """Return the first address of each of the host's interfaces, by interface name."""
    return {
        interface.name: interface.addresses[0].cidr.partition("/")[0]
        for interface in host.describe_network_namespace().interfaces
        if interface.addresses
    }
