"""Implements `docker node` and the swarm section of `docker info`, and admits new nodes."""

from collections.abc import Sequence
from functools import partial

from shoal.kvstore.errors import StoreError
from shoal.kvstore.store import Transaction

from ..errors import NotFound, Unavailable
from ..model.facts import SwarmMembershipInfo, SwarmNodeWithStatus
from ..model.member import Member, NodeRecord, NodeSpec, Role
from ..state import transactions
from ..state.store_cache import StoreCache
from ..state.view import View
from . import joining, node_changes
from .joining import JoinRequest
from .membership import Membership
from .settings import SwarmSettingsEditor

NO_SWARM = (
    'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" '
    "to connect this node to swarm and try again."
)
"""The error for a manager command on a node that is in no swarm (moby: daemon/cluster/errors.go)."""
NOT_A_MANAGER = (
    "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. "
    "Please run this command on a manager node or promote the current node to a manager."
)
OUTSIDE = {
    "pending": "This node is not a swarm manager. "
    "Manager is being prepared or has trouble connecting to the cluster.",
    "locked": "Swarm is encrypted and needs to be unlocked before it can be used. "
    'Please use "docker swarm unlock" to unlock it.',
}
"""The error for a manager command on a node outside a swarm, by the node's state."""
RESERVED_S = 60.0
"""How long a name is reserved for a node that has a certificate but is no member yet."""
REMOVED = 'a manager has removed this host from the swarm: type "docker swarm leave", and let it join again'


class Swarm:
    """The backend of `docker node`: lists, updates and removes the swarm's nodes, and admits new ones."""

    def __init__(self, cache: StoreCache, membership: Membership, settings: SwarmSettingsEditor) -> None:
        self.outside = SwarmMembershipInfo()
        """The state of a node that takes part in no swarm."""
        self._cache = cache
        self._membership = membership
        self.settings = settings

    def state_for_docker_info(self) -> SwarmMembershipInfo:
        """Return this node's swarm state and the swarm's settings, as for `docker info`."""
        view, membership = self._cache.view, self._membership
        if not self._cache.is_present:
            return self.outside
        if membership.removed:
            return SwarmMembershipInfo(state="error", error=REMOVED)
        me, swarm = membership.record, self.settings.swarm_record
        managers = [record for record in self._sorted_node_records() if record.role == "manager"]
        return SwarmMembershipInfo(
            state="active" if view.revision else "pending",
            node_id=me.id,
            node_address=me.lan_address,
            manager=me.role == "manager",
            managers=tuple((r.id, f"{r.lan_address}:{r.port}") for r in managers),
            address_pools=swarm.address_pools,
            subnet_size=swarm.subnet_size,
            data_port=swarm.data_port,
            nodes=len(self._sorted_node_records()),
            cluster_id=swarm.id,
            created=swarm.created,
            updated=swarm.updated,
            spec=swarm.spec,
            authority=swarm.authority,
            version=self.settings.version,
            join_tokens=self.settings.join_tokens if me.role == "manager" else None,
        )

    def require_manager(self) -> StoreCache:
        """Check that this node can serve manager commands, and return the cache of the swarm's store.

        Raises Unavailable if the node is not a manager, and Failed if the managers have no quorum.
        """
        cache, membership = self._cache, self._membership
        if not cache.is_present or membership.removed:
            raise Unavailable(OUTSIDE.get(self.outside.state, NO_SWARM))
        if membership.record.role != "manager":
            raise Unavailable(NOT_A_MANAGER)
        membership.check_quorum()
        return cache

    async def confirm_quorum_by_probing(self) -> None:
        """On a manager, raise Failed unless a majority of the managers is alive now. Call before a write."""
        if self._membership.is_manager and not self._membership.removed:
            await self._membership.confirm_quorum_by_probing()

    async def prepare_read_of_manager(self, *, needs_quorum: bool) -> None:
        """On a manager, wait until the view has all that the store has confirmed. Raises NodeError."""
        if self._membership.is_manager and not self._membership.removed:
            if needs_quorum:
                self._membership.check_quorum()
            if not self._membership.lacks_majority:  # such a manager lists only the networks that it uses
                await self._cache.catch_up()

    async def catch_up_with_store(self) -> bool:
        """In a swarm, wait until the view is current; return whether it has changed. Raises Unavailable."""
        if not self._cache.is_present or self._membership.removed:
            return False
        before = self._cache.view.revision
        await self._cache.catch_up()
        return self._cache.view.revision != before

    def nodes(self) -> Sequence[SwarmNodeWithStatus]:
        """Return all nodes of the swarm, sorted by name. Raises Unavailable if this node is not a manager."""
        cache = self.require_manager()
        leader = cache.view.services.leader
        return [
            SwarmNodeWithStatus(
                record=record,
                member=_member_record_if_alive(cache.view, record),
                leader=leader is not None and record.id == leader.node,
                version=cache.view.revision_of_key(node_changes.node_record_key(cache.view, record)),
            )
            for record in self._sorted_node_records()
        ]

    def is_last_manager(self) -> bool:
        """Whether this node is a manager, and no other one is alive."""
        if not self._membership.is_manager:
            return False
        me = self._membership.record
        managers = [
            record
            for record in self._sorted_node_records()
            if record.role == "manager" and record.id != me.id
        ]
        return not any(_member_record_if_alive(self._cache.view, record) for record in managers)

    async def remove_node(self, identity: str, *, force: bool) -> None:
        """Remove a node and release its endpoints. A live node needs ``force``. Raises NodeError."""
        node = self._node_details(identity)
        cache = self._cache

        def build_transaction(view: View) -> Transaction:
            node_changes.check_node_removable(self._node_details(identity), force=force)
            return node_changes.remove_node(view, node.record)

        await cache.commit_change(build_transaction)
        if node.record.name not in cache.view.nodes:
            for endpoint in list(cache.view.endpoints_on_node(node.record.name).values()):
                await cache.commit_change(partial(transactions.release_endpoint, endpoint=endpoint))

    async def update_node(self, identity: str, version: int, spec: NodeSpec) -> None:
        """Change a node's role, availability and labels. Raises NodeError."""
        cache = self._cache

        def build_transaction(view: View) -> Transaction:
            node = self._node_details(identity)
            node_changes.check_node_update(self.nodes(), node, version, spec)
            return node_changes.update_node(view, node.record, spec)

        self._node_details(identity)
        await cache.commit_change(build_transaction)

    async def ensure_join_tokens(self, authority: str) -> None:
        """Create the swarm's join tokens, unless tokens exist for the CA with the fingerprint ``authority``.

        Raises Unavailable.
        """
        key_rng = self.settings.key_rng
        await self._cache.commit_change(
            partial(joining.ensure_join_tokens, authority=authority, key_rng=key_rng)
        )

    def validate_join_request(self, request: JoinRequest) -> Role:
        """Validate a join request, and return the new node's role. Raises InvalidParameter, Conflict."""
        return joining.check_join_request(self._cache.view, request)

    async def reserve_node_name(self, request: JoinRequest) -> None:
        """Reserve a joining node's name, so that no other node can take it before the join is complete.

        Raises Conflict if the name is taken, and Unavailable if the store cannot be reached.
        """
        cache = self._cache
        try:
            lease = await cache.store.grant(RESERVED_S)
        except StoreError as error:
            raise Unavailable(f"the swarm's store cannot be reached ({error}): try again later") from None
        await cache.commit_change(partial(joining.reserve_joining_node_name, request=request, lease=lease))

    def _node_details(self, identity: str) -> SwarmNodeWithStatus:
        """Return the details of the node with this id. Raises NotFound, Unavailable."""
        for node in self.nodes():
            if node.record.id == identity:
                return node
        raise NotFound(f"node {identity} not found")

    def _sorted_node_records(self) -> list[NodeRecord]:
        view = self._cache.view
        records = [*view.nodes.values(), *view.former_nodes.values()]
        return sorted(records, key=lambda record: (len(record.name), record.name, record.created))


def _member_record_if_alive(view: View, record: NodeRecord) -> Member | None:
    """Return a node's member record; None if the node is dead, or a newer node has taken over its name."""
    member = view.members.get(record.name)
    return member if record.id not in view.former_nodes else None
