"""Names the faults that cause a host to lose etcd or a peer, and to get it back (model/causes.py).

The faults of a loss are noted even while no tracer looks, so that a trace of `shoal chaos heal` finds them.
Hidden faults are never named.
"""

from collections.abc import Iterable, Iterator

from ..interfaces import Clock
from ..model import steps
from ..model.steps import Causes, Wait
from .applier import FaultApplier
from .control import faults_that_cut_off
from .faults import Direction, TrafficAttributes
from .kinds import Plane
from .table import FaultTable


class FaultCauses:
    """Finds the causes of a host's lost and restored connections in its table of faults."""

    def __init__(self, table: FaultTable, clock: Clock) -> None:
        self._table, self._clock = table, clock
        self._cut_by: dict[str, list[str]] = {}
        """The ids of the faults that have last cut off etcd, or a peer."""

    def of_loss(self, party: str) -> Causes:
        """Return why etcd or another host does not answer now."""
        host, now = self._table.node, self._clock.now()
        if self._table.is_empty:
            faults: Iterable[FaultApplier] = ()
        elif party == steps.ETCD:
            traffic = [
                TrafficAttributes(Plane.STORE, way) for way in (Direction.OUTGOING, Direction.INCOMING)
            ]
            faults = [fault for one in traffic for fault in self._table.faults_matching_traffic(one, now)]
            faults = [*faults, *(cut for cut in self._table.partitions_of_hosts(now) if cut.cuts_store)]
        else:
            faults = faults_that_cut_off(self._table, party, now)
        if ids := list(dict.fromkeys(active.fault.id for active in faults if not active.fault.is_hidden)):
            self._cut_by[party] = ids
            return tuple(steps.fault_begins(host, fault) for fault in ids)
        return steps.falls_silent(party), steps.falls_silent(party, host)

    def of_return(self, party: str) -> Causes:
        """Return why etcd or another host answers again."""
        ends = [steps.fault_ends(self._table.node, fault) for fault in self._cut_by.get(party, ())]
        return (*ends, steps.comes_back(party))

    def list_waits(self) -> Iterator[Wait]:
        """Yield a wait for etcd if the faults that have cut it off are over, and it is not back yet."""
        host, ids = self._table.node, self._cut_by.get(steps.ETCD, [])
        active = {seen.fault.id for seen in self._table.list_active_faults(self._clock.now())} if ids else ()
        if not any(fault in active for fault in ids):
            yield Wait(
                f"{host} connects to etcd again", tuple(steps.fault_ends(host, fault) for fault in ids)
            )
