"""Keeps this node a live member of the swarm.

The node renews its lease after each third of the TTL. If the lease has expired, because the node was paused
or could not reach the store, the node joins again with a new lease.

A live member has a key attached to a lease. When the key is gone, the other nodes stop forwarding to that
node, but it keeps its endpoints and addresses. A node does the same with a member that it cannot reach
(reachability.py).
"""

import msgspec

from shoal.kvstore.errors import LeaseExpired, StoreError, StoreUnavailable, WriteOutcomeUnknown
from shoal.kvstore.store import Compare, Put, Transaction

from ..config import NodeConfig
from ..errors import Failed
from ..interfaces import Clock, ControlRpcTransport, Telemetry
from ..model import steps
from ..model.host_resources import HostResources
from ..model.member import FormerNode, Member, NodeRecord
from ..model.swarm import Dispatcher, SwarmRecord
from ..model.times import NANOSECONDS, NEVER
from ..state import keys
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.view import Changes
from ..topology import SITE_LABEL
from .probes import MemberProber
from .reachability import PeerReachability
from .roll_call import QuorumProber
from .store_causes import StoreConnectionCauses

RETRY_S = 0.2
LEADERLESS_S = 15.0
"""How long a manager keeps serving requests while the store is unreachable."""
NO_LEADER = (
    "rpc error: code = Unknown desc = The swarm does not have a leader. It's possible that too few managers "
    "are online. Make sure more than half of the managers are online."
)


class Membership:
    """Renews this node's lease in the swarm, and tracks the health of the other members.

    The same object is reused when the node leaves one swarm and joins another.
    """

    def __init__(
        self,
        cache: StoreCache,
        config: NodeConfig,
        control: ControlRpcTransport,
        reachability: PeerReachability,
        architecture: str,
    ) -> None:
        lan_address = config.lan_address.partition("/")[0]
        self.record = NodeRecord(
            id="", name=config.name, role="worker", created=NEVER, lan_address=lan_address
        )
        self._initial_record = self.record
        """The record that was passed to ``reset_for_new_swarm``, without later changes from the store."""
        self.me = Member(
            id="",
            name=config.name,
            lan_address=lan_address,
            underlay_address=config.underlay_address,
            control_address=f"{config.underlay_address}:{config.control_port}",
            started=NEVER,
            data_port=config.data_port,
            cable_port=config.cable_port,
        )
        self._config = config
        self.resources = HostResources.from_config(config, architecture)
        self.public_key = b""
        """The key with which other nodes seal secrets for this node."""
        self.reachability = reachability
        self.removed = False
        """A manager has removed this node; it can join again when it is restarted."""
        self._cache = cache
        self._roll_call = QuorumProber(control, config.name)
        self.probes = MemberProber(
            config.name, cache, control, reachability, self._roll_call, rests=config.idle_pause_s > 0
        )
        self.lease = 0
        """The lease under which this node is a member; 0 if it has none."""
        self._lease_s = 0.0
        self.lacks_majority = False
        """Whether a partition keeps this node from a majority of the managers (chaos/majority_loss.py)."""
        self.unaware_managers: set[str] = set()
        """The hosts that were promoted while a partition cut them off. They have no vote yet."""
        self.store_causes = StoreConnectionCauses(cache, lambda: self.lacks_majority)
        cache.listeners.append(self._on_changes)

    def reset_for_new_swarm(self, record: NodeRecord, started: str, data_port: int = 0) -> None:
        """Reset this node's membership state when it enters a new swarm.

        ``started`` is the time at which the node started, as an RFC 3339 timestamp.
        """
        self.record = self._initial_record = record
        data_port = data_port or self.me.data_port
        self.me = msgspec.structs.replace(self.me, id=record.id, started=started, data_port=data_port)
        self.probes.reset()
        self.removed = False

    @property
    def is_manager(self) -> bool:
        """Whether this node is a manager of its swarm."""
        return self._cache.is_present and self.record.role == "manager"

    def check_quorum(self) -> None:
        """Raise Failed if the swarm's managers have lost their quorum.

        The quorum is lost unless a majority of the managers is alive. It also counts as lost once the store
        has been unreachable for LEADERLESS_S seconds, or a partition keeps this node from that majority.
        Shoal itself needs no such majority, but imitates the Raft consensus of a real swarm.
        """
        managers = self._manager_records()
        alive = sum(manager.id == self.record.id or self._is_node_alive(manager) for manager in managers)
        is_minority = self.lacks_majority or (bool(managers) and 2 * alive <= len(managers))
        if is_minority or self._cache.seconds_since_disconnect > LEADERLESS_S:
            raise Failed(NO_LEADER)

    async def confirm_quorum_by_probing(self) -> None:
        """Probe the other managers, and raise Failed unless a majority is alive, as a Raft write requires.

        Counting leases is not enough, because the lease of a manager that has just died is still valid.
        """
        self.check_quorum()
        if not self._cache.connected:
            return  # the view is stale, and the write itself will fail

        def other_live_managers() -> list[Member]:
            living = (
                manager
                for manager in self._manager_records()
                if manager.id != self.record.id and self._is_node_alive(manager)
            )
            return [self._cache.view.members[manager.name] for manager in living]

        if not await self._roll_call.has_enough_live_members(
            other_live_managers, len(self._manager_records()) // 2, self._lease_s
        ):
            raise Failed(NO_LEADER)

    def _manager_records(self) -> list[NodeRecord]:
        view = self._cache.view
        voters = (node for node in view.nodes.values() if node.name not in self.unaware_managers)
        return [node for node in (*voters, *view.former_nodes.values()) if node.role == "manager"]

    @property
    def has_joined(self) -> bool:
        """Whether this node has registered as a member of the swarm, and so has a lease."""
        return self.lease != 0

    def _is_node_alive(self, record: NodeRecord) -> bool:
        """Return whether the node of this record holds a lease, and no newer node has taken over its name."""
        view = self._cache.view
        return record.name in view.members and record.id not in view.former_nodes

    async def register_as_member(self, lease_s: float) -> None:
        """Register this node as a live swarm member in the store, under a new lease of ``lease_s`` seconds.

        Raises StoreUnavailable, WriteOutcomeUnknown.
        """
        view, record = self._cache.view, self._initial_record
        recorded = view.nodes.get(self.me.name)
        if recorded is not None and recorded.id == record.id:
            # A node may come back at another address, as a container does.
            record = msgspec.structs.replace(recorded, lan_address=record.lan_address, port=record.port)
        record = msgspec.structs.replace(
            record,
            public_key=self.public_key,
            resources=self.resources,
            operator_address=self._config.operator_address,
            open_engine_address=self._config.open_engine_address,
        )
        if (topology := self._config.topology) is not None:
            labels = record.labels | {SITE_LABEL: topology.site_of(self.me.name)}
            record = msgspec.structs.replace(record, labels=labels)
        lease = await self._cache.store.grant(lease_s)
        key = keys.NODES + self.me.name
        operations: list[Put] = [Put(keys.MEMBERS + self.me.name, encode(self.me), lease)]
        if record != recorded and key not in view.undecodable:
            operations.append(Put(key, encode(record)))
            if recorded is not None and recorded.id != record.id:
                former = FormerNode(id=recorded.id, record=recorded)
                operations.append(Put(keys.FORMER_NODES + former.id, encode(former)))
        as_seen = Compare(key, view.revision_of_key(key))
        transaction = Transaction((as_seen,), tuple(operations))
        result = await self._cache.commit_recorded(transaction, self._cache.store.commit)
        if not result.succeeded:
            raise WriteOutcomeUnknown(f"the record of host {self.me.name} was changed at the same instant")
        self.record, self.lease, self._lease_s = record, lease, lease_s

    async def renew_lease(self, lease_s: float, clock: Clock, telemetry: Telemetry) -> None:
        """Renew the lease, and join again when it is lost, until a manager removes this node."""
        is_store_down, granted_s = False, lease_s
        while not self.removed:
            if granted_s != (chosen_s := lease_ttl_s(self._cache.view.swarm, lease_s)):
                granted_s, self.lease = chosen_s, 0
            try:
                if self.lease:
                    if self._cache.recorder.wants_heartbeats:
                        await self.store_causes.renew_recorded(self.lease)
                    else:
                        await self._cache.store.renew(self.lease)
                    is_store_down = False
                    await clock.sleep(granted_s / 3)
                else:
                    await self.register_as_member(granted_s)
                    telemetry.emit("member.joined", node=self.me.name)
            except LeaseExpired:
                self.store_causes.note_lapse()
                telemetry.emit("member.lapsed", node=self.me.name)
                self.lease = 0
            except (StoreUnavailable, WriteOutcomeUnknown) as error:
                if not is_store_down:  # log once per outage, not per retry
                    with self._cache.recorder.acting_for(self.store_causes.of_outage()):
                        telemetry.emit("member.store_away", node=self.me.name, reason=str(error))
                is_store_down = True
                await clock.sleep(RETRY_S)
        telemetry.emit("member.removed", node=self.me.name)
        await self.revoke_member_lease()

    async def revoke_member_lease(self) -> None:
        """Revoke this node's lease, so that the other nodes see at once that it is gone."""
        if self.lease:
            lease, self.lease = self.lease, 0
            provides = (self.store_causes.lease_fact,)
            self._cache.recorder.record("call", "gRPC LeaseRevoke", peer=steps.ETCD, provides=provides)
            try:
                await self._cache.store.revoke(lease)
            except StoreError:
                return  # it expires by itself

    def _on_changes(self, changes: Changes) -> None:
        if not self._cache.is_present:
            return  # the node has left, and its view is being cleared
        for change in changes:
            after = change.after
            if after is None:
                if type(change.before) is NodeRecord and change.before.name == self.me.name:
                    self.removed = True
            elif type(after) is NodeRecord and after.name == self.me.name:
                self.record = after


def lease_ttl_s(swarm: SwarmRecord | None, default_s: float) -> float:
    """Return the TTL of a node's membership lease, in seconds.

    The TTL is ``default_s`` unless a user has changed the swarm's heartbeat period. In that case it is three
    heartbeat periods.
    """
    period = Dispatcher().heartbeat_period if swarm is None else swarm.spec.dispatcher.heartbeat_period
    return default_s if period == Dispatcher().heartbeat_period else 3 * period / NANOSECONDS
