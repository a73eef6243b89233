"""Takes the store from a node while partitions leave it without a majority of the managers (majority.py).

Every host knows each partition whole (``Scope.cuts``), so it decides alone, and sends no message for that. It
takes the roles from its view, which stands still while it is cut off, as on Docker.

If no manager can lead only because some are dead, the hosts keep the store and refuse changes, as they do
without a partition. Their leases must stay, because only a lease shows that a manager is back.
"""

import contextlib
import math
from dataclasses import dataclass, replace

from shoal.kvstore.errors import StoreError
from shoal.kvstore.store import Store

from ..interfaces import Clock, Timer
from ..model.member import Member, NodeRecord
from ..state import keys
from ..state.store_cache import StoreCache
from ..state.view import Changes
from ..swarm.membership import Membership
from ..tasks import TaskScope
from ..topology import Topology
from .changes import CHANGE_S_MIN
from .faults import Cut
from .majority import SwarmLayout, hosts_without_majority
from .table import FaultTable

POLL_S = 1.0


@dataclass(eq=False, repr=False)
class MajorityWatcher:
    """Tells the fault table and the membership whether this node has a majority.

    ``store`` must bypass the faults. No timer or task runs without a partition.
    """

    _table: FaultTable
    _cache: StoreCache
    _store: Store
    _membership: Membership
    _topology: Topology | None
    _clock: Clock
    _tasks: TaskScope

    def __post_init__(self) -> None:
        self._timer: Timer | None = None
        self._waits_for_dead = False
        """Whether this node would have a majority if some dead hosts were back."""
        self._is_polling = False
        self._polled: set[str] | None = None
        """The members that the store had at the last poll."""
        self._table.listeners.append(self._decide)
        self._cache.listeners.append(self._on_changes)

    def _on_changes(self, changes: Changes) -> None:
        if self._table.is_empty and not self._membership.unaware_managers:
            return
        of_hosts = changes.of_record_types(NodeRecord, Member)
        for change in of_hosts:
            match change.before, change.after:
                case NodeRecord(role="worker"), NodeRecord(role="manager", name=name) if self._cuts():
                    self._membership.unaware_managers.add(name)
        if of_hosts:
            self._decide()

    def _cuts(self) -> list[Cut]:
        partitions = self._table.partitions_of_hosts(self._clock.now())
        return [cut for partition in partitions for cut in partition.fault.scope.cuts]

    def _decide(self) -> None:
        cuts, me = self._cuts(), self._table.node
        self._admit_promoted_managers(cuts)
        lacks_majority = loses_store = self._waits_for_dead = False
        if cuts and self._cache.is_present and (layout := self._layout()).managers:
            if hosts_without_majority([me], cuts, layout):
                lacks_majority = loses_store = True
            elif dead := self._dead_hosts():
                left_out = hosts_without_majority([me, *layout.managers], cuts, replace(layout, dead=dead))
                lacks_majority = me in left_out
                loses_store = self._waits_for_dead = lacks_majority and not {*layout.managers} <= {*left_out}
        self._membership.lacks_majority = lacks_majority
        self._set_timer()
        if self._waits_for_dead and not self._is_polling:
            self._is_polling = True
            self._tasks.start(self._poll_members(), "members during a partition")
        self._table.set_store_cut(loses_store, self._clock.now())

    def _layout(self) -> SwarmLayout:
        nodes, unaware = self._cache.view.nodes, self._membership.unaware_managers
        managers = [name for name, node in nodes.items() if node.role == "manager" and name not in unaware]
        sites = self._topology.sites if self._topology else {}
        return SwarmLayout(
            managers, {host: site for site, hosts in sites.items() for host in hosts if host in nodes}
        )

    def _dead_hosts(self) -> set[str]:
        view = self._cache.view
        alive = view.members.keys() if self._polled is None else self._polled
        return view.nodes.keys() - alive - {self._table.node}

    def _admit_promoted_managers(self, cuts: list[Cut]) -> None:
        """Give a vote to each promoted host that is back. On Docker, it joins the Raft only then."""
        if unaware := self._membership.unaware_managers:
            view = self._cache.view
            cut_off = hosts_without_majority(unaware, cuts, self._layout()) if cuts else []
            self._membership.unaware_managers = {
                name
                for name in unaware
                if name in view.nodes and (name in cut_off or name not in view.members)
            }

    def _set_timer(self) -> None:
        """Decide again when a partition expires, or flaps."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        now, at = self._clock.now(), math.inf
        for seen in self._table.list_active_faults(now, with_witnessed=True):
            if (fault := seen.fault).scope.cuts:
                at = min(at, fault.end, fault.kind.next_change_time(fault.start, now))
        if at < math.inf:
            self._timer = self._clock.call_at(max(at, now + CHANGE_S_MIN), self._decide)

    async def _poll_members(self) -> None:
        """Look past the fault for the return of a dead host, until the node's own view is current again."""
        try:
            while self._waits_for_dead or (self._polled is not None and not self._cache.connected):
                await self._clock.sleep(POLL_S)
                if not self._cuts():
                    break
                with contextlib.suppress(StoreError):
                    listed = await self._store.list(keys.MEMBERS)
                    self._polled = {item.key.removeprefix(keys.MEMBERS) for item in listed.items}
                    self._decide()
        finally:
            self._is_polling, self._polled = False, None
        self._decide()
