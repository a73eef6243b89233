"""Describes active faults in words."""

from __future__ import annotations

from shoal.node.chaos.faults import Direction
from shoal.node.chaos.kinds import (
    Bandwidth,
    ClockSkew,
    Corrupt,
    Delay,
    Duplicate,
    Flows,
    Kind,
    Loss,
    Mode,
    MtuLimit,
    Partition,
    Plane,
    Reorder,
    StalledWatch,
)
from shoal.node.chaos.table import ActiveFault
from shoal.scenario.descriptions import packets_selected, percent, span

_WITH_PEERS = {Direction.BOTH: " to and from ", Direction.OUTGOING: " to ", Direction.INCOMING: " from "}
_WITHOUT_PEERS = {
    Direction.BOTH: "",
    Direction.OUTGOING: ", outgoing only",
    Direction.INCOMING: ", incoming only",
}
_CUT = {
    Flows.ALL: "no traffic",
    Flows.ESTABLISHED: "no traffic of existing connections",
    Flows.NEW: "no new connections",
}


def describe(seen: ActiveFault) -> str:
    """Say what a fault does: "no traffic to and from node-2 (data)", "loses 10%, outgoing only (data)"."""
    scope, kind = seen.fault.scope, seen.fault.kind
    if scope.planes == (Plane.TRACKING,):
        what = "keeps the connection tracking of removed containers"
    elif scope.planes == (Plane.BALANCERS,):
        what = "sends requests for services also to tasks that have stopped"
    elif isinstance(kind, (StalledWatch, ClockSkew)):
        what = _effect(kind) + packets_selected(scope.containers, (), (), ())
    else:
        what = _effect(kind) + (
            f"{_WITH_PEERS[scope.direction]}{','.join(scope.peers)}"
            if scope.peers
            else _WITHOUT_PEERS[scope.direction]
        )
        what += packets_selected(scope.containers, scope.to, scope.protocols, scope.ports)
    if isinstance(kind, Partition):
        what += ", refused at once" if kind.mode is Mode.REJECT else ""
        what += f", on and off every {span(kind.period_s)}" if kind.period_s else ""
    networks = f"; {', '.join(scope.networks)}" if scope.networks else ""
    return f"{what} ({', '.join(scope.planes)}{networks})"


def _effect(kind: Kind) -> str:
    match kind:
        case Partition():
            return _CUT[kind.flows]
        case Loss(rate, burst):
            return f"loses {percent(rate)}" + (f" in runs of {burst:g}" if burst > 1 else "")
        case Delay(delay_s, jitter_s):
            jitter = f" +/- {jitter_s * 1000:g} ms" if jitter_s else ""
            return f"delays by {delay_s * 1000:g} ms{jitter}"
        case Reorder(rate, hold_s):
            return f"holds {percent(rate)} back for {hold_s * 1000:g} ms"
        case Duplicate(rate):
            return f"duplicates {percent(rate)}"
        case Corrupt(rate):
            return f"corrupts {percent(rate)}"
        case Bandwidth(bits_per_s, queue_bytes):
            return f"limits traffic to {bits_per_s / 1e6:g} Mbit/s with a queue of {queue_bytes} bytes"
        case MtuLimit(mtu):
            return f"drops packets longer than {mtu} bytes"
        case StalledWatch():
            return "no news from the store"
        case ClockSkew(rate, offset_s):
            return f"clock runs {rate:g} times as fast, {offset_s:+g} s"
