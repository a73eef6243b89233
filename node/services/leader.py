"""Elects a leader among the managers, and runs the orchestrator on it.

While there is no leader, each manager tries to create the leader key in the store, and one succeeds. The
winner runs the orchestrator whenever the store changes. If its lease expires, the key disappears and the
other managers try again.

The key is attached to the node's membership lease. Every transaction of the leader compares the key's
revision, as a fencing token: a manager that was frozen or partitioned cannot write once another one leads.
"""

import asyncio
import math
import random
from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from functools import partial

from shoal.kvstore.errors import LeaseExpired
from shoal.kvstore.store import Compare, Delete, Put, Transaction

from ..errors import Failed, InvalidParameter, Unavailable
from ..interfaces import Clock, Telemetry
from ..model.causes import joined
from ..model.member import Member, NodeRecord
from ..model.network import EndpointRecord, NetworkRecord
from ..model.service import LeaderRecord, ServiceRecord, TaskRecord, TaskStatusRecord
from ..model.steps import Causes
from ..model.swarm import SwarmRecord
from ..state import keys, transactions
from ..state.codec import encode
from ..state.ipam import DefaultSubnetPools
from ..state.store_cache import StoreCache
from ..state.view import Change, View
from ..swarm.membership import Membership
from . import virtual_addresses
from .leader_causes import ALL, LeaderCauses
from .orchestrator.context import OrchestratorPassInputs
from .orchestrator.decide import Decision, decide
from .orchestrator.observations import ORPHANED_AFTER_S, NodeDownAndTaskStartTimes
from .orchestrator.task_facts import runs_or_has_ended

QUIET_S = 0.05
"""Debounce delay, so that a burst of changes is handled in one decision. The engine waits as long."""
RETRY_S = 1.0
"""Delay before a retry when the store was unreachable."""
ELECTION_DELAY_S = 1.0
"""The first live manager campaigns at once, the others after this delay, so the winner is predictable."""


class NotLeader(Exception):
    """This node is not the leader: another manager is, or this node may not lead."""


@dataclass(eq=False, repr=False)
class Leader:
    """Takes part in the managers' leader election, and runs the orchestrator while this node is the leader.

    A node counts as down ``_down_after_s`` seconds after it has lost its lease.
    """

    _cache: StoreCache
    _membership: Membership
    _clock: Clock
    _rng: random.Random
    _telemetry: Telemetry
    _down_after_s: float
    _pools: DefaultSubnetPools = field(default_factory=DefaultSubnetPools)
    _count_hosts_on_machine: Callable[[], int] = lambda: 1

    def __post_init__(self) -> None:
        self._gone_after_s = self._down_after_s, ORPHANED_AFTER_S
        self._term = 0
        """The revision of the leader's key that this node has written; 0 while it does not lead."""
        self._observations = NodeDownAndTaskStartTimes()
        self._gone: tuple[Set[str], Set[str]] = frozenset(), frozenset()
        """Names of the nodes that count as down, and of those whose tasks count as orphaned."""
        self._due: dict[str, float] = {}
        """When each service is next due for a decision, on the node's clock."""
        self._check_all = True
        self._without_address: set[str] = set()
        """Ids of the services that wait for a virtual address."""
        self._wakeup = asyncio.Event()
        self._causes, self._recorder = LeaderCauses(self._cache, self._down_after_s), self._cache.recorder
        self._cache.listeners.append(self._on_store_changes)
        self._recorder.wait_sources.append(lambda: self._causes.list_waits(is_leading=self._is_leading))

    def ignore_downtimes(self) -> None:
        """Let no node count as down, because the nodes of a cluster are starting in turn."""
        self._observations.counts_from = math.inf

    def count_downtimes(self) -> None:
        """Count the downtime of the nodes that are missing, from now on."""
        self._observations.counts_from = self._clock.now()
        self._wakeup.set()

    def _on_store_changes(self, changes: tuple[Change, ...]) -> None:
        if not self._membership.is_manager and not self._term:
            return
        self._observations.record_changes(changes, self._clock.now())
        if self._term and any(map(_affects_ip_allocation, changes)):
            waiting = self._cache.view.services.waiting.values()
            new = {task.service for task in waiting if task.assigned.state == "new"} | self._without_address
            self._due |= dict.fromkeys(sorted(new), 0.0)
            if new:
                self._wakeup.set()
        for change in changes:
            match change.after or change.before:
                case NetworkRecord() if any(
                    network.is_waiting_for_subnet for network in self._cache.view.networks.values()
                ):
                    self._causes.note_swarm_change(change, is_leading=self._is_leading)
                    self._wakeup.set()
                case Member() | NodeRecord() | LeaderRecord() | SwarmRecord():
                    self._causes.note_swarm_change(change, is_leading=self._is_leading)
                    self._check_all = True
                    self._wakeup.set()
                case ServiceRecord(id=service) if self._term:
                    self._causes.note_service(service)
                    self._due[service] = 0.0
                    self._wakeup.set()
                case TaskStatusRecord(task=identity, status=status) if self._term:
                    task = self._cache.view.services.tasks.get(identity)
                    if task is not None and runs_or_has_ended(status):
                        self._causes.note_service(task.service)
                        self._due[task.service] = 0.0
                        self._wakeup.set()

    async def campaign_and_orchestrate(self, report: Callable[[str, BaseException], None]) -> None:
        """Run for leader whenever there is none, and orchestrate if elected, until the node leaves the swarm.

        ``report`` is called with (description, exception) if orchestrating a service raises an unexpected
        error.
        """
        self._term, self._check_all = 0, True
        while True:
            self._recorder.adopt(self._causes.swarm_causes)
            try:
                if self._is_leader(self._cache.view) or await self._campaign_for_leadership():
                    await self._run_orchestrator(report)
            except NotLeader:
                self._telemetry.emit("leader.superseded", node=self._membership.me.name)
                self._term = 0
            except Unavailable, LeaseExpired:
                # The last transaction may still be applied. Starting a new term fences it off.
                self._term = 0
                await self._clock.sleep(RETRY_S)
                continue
            if not self._term and self._cache.view.services.leader is not None:
                self._causes.forget_changes()  # the leader acts on them
            await self._wait_for_work()

    # -- leading ----------------------------------------------------------------------------------

    def _is_leader(self, view: View) -> bool:
        is_latest = self._term != 0 and view.revision_of_key(keys.LEADER) == self._term
        return is_latest and self._membership.is_manager

    @property
    def _is_leading(self) -> bool:
        """Whether a trace may show this node as the leader. One that is cut off still has its old term."""
        return self._cache.connected and self._is_leader(self._cache.view)

    async def _campaign_for_leadership(self) -> bool:
        """Try to become the swarm's leader, and return whether this node is now the leader.

        A leader that has been demoted to a worker resigns instead. Raises Unavailable.
        """
        self._term = 0
        me, view = self._membership.me, self._cache.view
        if view.services.leader is None and not _is_first_manager(me.name, view):
            await self._clock.sleep(ELECTION_DELAY_S)
        try:
            term = await self._cache.commit_change(self._build_election_transaction)
        except NotLeader:
            return False
        if self._cache.view.services.leader != LeaderRecord(node=me.id):
            return False  # it has resigned
        self._term, self._check_all = term, True
        self._telemetry.emit("leader.elected", node=me.name)
        self._causes.note_election()
        return True

    def _build_election_transaction(self, view: View) -> Transaction:
        """Build the transaction that claims leadership, or that resigns if this node may no longer lead.

        Raises NotLeader if another node leads, or if this node is not eligible and has nothing to resign.
        """
        me, lease, leader = self._membership.me, self._membership.lease, view.services.leader
        own = view.nodes.get(me.name)
        can_lead = lease != 0 and own is not None and own.role == "manager"
        may_write = can_lead if leader is None else leader.node == me.id
        if not may_write:
            raise NotLeader
        seen = Compare(keys.LEADER, view.revision_of_key(keys.LEADER))
        if can_lead:
            return Transaction((seen,), (Put(keys.LEADER, encode(LeaderRecord(node=me.id)), lease),))
        return Transaction((seen,), (Delete(keys.LEADER),))

    async def _run_orchestrator(self, report: Callable[[str, BaseException], None]) -> None:
        """Run the orchestrator and commit its changes, until no service needs more work for now.

        Raises Unavailable or NotLeader.
        """
        await self._allocate_networks()
        while due := self._services_to_reconcile():
            decision = Decision()

            def build_transaction(view: View, due: Sequence[str] = due) -> Transaction:
                nonlocal decision
                if not self._is_leader(view):
                    raise NotLeader
                decision = decide(view, due, self._decision_context())
                return decision.transaction

            for service in due:
                del self._due[service]
            causes = self._causes.take(due, self._clock.now()) if self._recorder.is_on else {ALL: ()}
            with self._recorder.working("the leader decides", joined(*causes.values())):
                await self._allocate_virtual_ips(due, causes)
                await self._cache.commit_change(
                    build_transaction, causes_of=partial(self._causes.of_operation, causes)
                )
            for service, error in decision.bugs.items():
                report(f"decision about service {service}", error)
            now = self._clock.now()
            for service, seconds in decision.recheck_s.items():
                if seconds < math.inf:
                    self._due[service] = min(now + seconds, self._due.get(service, math.inf))
            if self._recorder.is_on:
                self._causes.note_timers(causes, self._due, decision.transaction)
            if not decision.transaction.operations:
                return
        self._causes.take_swarm_causes()

    async def _allocate_networks(self) -> None:
        """Allocate subnets for the overlay networks that have none yet, oldest first. Raises Unavailable."""
        view = self._cache.view
        waiting = [network for network in view.networks.values() if network.is_waiting_for_subnet]
        for network in sorted(waiting, key=lambda network: network.created):
            pools = self._pools.with_swarm_pools(view.swarm)
            try:
                await self._cache.commit_change(
                    partial(transactions.allocate_network, network_id=network.id, pools=pools)
                )
            except (Failed, InvalidParameter) as error:  # its options name a VNI that is taken, for example
                self._telemetry.emit("network.not_allocated", name=network.name, reason=str(error))

    async def _allocate_virtual_ips(self, services: Sequence[str], causes: Mapping[str, Causes]) -> None:
        """Allocate virtual IPs for any of the given services that still lack one. Raises Unavailable."""
        for identity in services:
            service = self._cache.view.services.by_id.get(identity)
            if service is not None and virtual_addresses.lacks_virtual_ip(self._cache.view, service):
                self._without_address.add(identity)
                self._recorder.adopt(causes.get(identity, causes[ALL]))
                await self._cache.commit_change(
                    partial(virtual_addresses.reserve_missing_virtual_ips, identity=identity, rng=self._rng)
                )
            else:
                self._without_address.discard(identity)

    def _decision_context(self) -> OrchestratorPassInputs:
        now = self._clock.now()
        ran_for = partial(self._observations.ran_for, now=now)
        hosts = self._count_hosts_on_machine()
        return OrchestratorPassInputs(
            self._clock.wall(), self._rng, *self._gone, ran_for, hosts_on_machine=hosts
        )

    def _services_to_reconcile(self) -> Sequence[str]:
        view, now = self._cache.view, self._clock.now()
        down, given_up = (
            self._observations.nodes_down_for_at_least(after_s, now) for after_s in self._gone_after_s
        )
        if self._check_all or (down, given_up) != self._gone:
            self._check_all, self._gone = False, (down, given_up)
            if self._is_leading:
                self._causes.note_down(down)
            self._observations.resync_with_view(view, now)
            self._due |= dict.fromkeys((*view.services.by_id, *view.services.services_with_tasks()), 0.0)
        return sorted(service for service, due in self._due.items() if due <= now)

    async def _wait_for_work(self) -> None:
        """Sleep until the store changes in a relevant way, or until a service or node must be checked again.

        After a change, wait a little longer to batch further changes. While the swarm has no leader, a
        manager also wakes periodically to retry the election, since no store event tells it when it becomes
        eligible.
        """
        due, timer = math.inf, None
        if self._term:
            gone_at = self._observations.next_downtime_deadline(self._gone_after_s, self._clock.now())
            due = min(gone_at, *self._due.values(), math.inf)
        elif self._membership.is_manager and self._cache.view.services.leader is None:
            due = self._clock.now() + RETRY_S
        if due < math.inf:
            timer = self._clock.call_at(due, self._wakeup.set)
        await self._wakeup.wait()
        if timer is not None:
            timer.cancel()
        if self._clock.now() < due:
            await self._clock.sleep(QUIET_S)
        self._wakeup.clear()


def _affects_ip_allocation(change: Change) -> bool:
    """Return whether a store change may free an IP address, or leaves a task waiting for an IP address."""
    match change.before, change.after:
        case (EndpointRecord() | TaskRecord(), None) | (ServiceRecord() | NetworkRecord(), _):
            return True
        case _, TaskRecord() as task:
            return task.assigned.state == "new" or not task.is_wanted
    return False


def _is_first_manager(name: str, view: View) -> bool:
    """Return whether ``name`` comes first among the live managers' names (node-2 sorts before node-10)."""
    managers = [node for node in view.nodes.values() if node.role == "manager" and node.name in view.members]
    return all((len(name), name) <= (len(other.name), other.name) for other in managers)
