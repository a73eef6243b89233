"""Applies faults to the control calls (RPCs) between nodes.

The request and the response each pass the outgoing faults of their sender and the incoming faults of their
receiver. So a call whose response is lost has still had its effect, as on a real network.
"""

from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator, Sequence
from contextlib import aclosing
from dataclasses import dataclass

from ..interfaces import Clock, ControlRpcHandler, ControlRpcTransport, NodeCutOff, NodeUnreachable
from .applier import FaultApplier
from .faults import GOSSIP_PORT, SWARM_PORT, Direction, IpProtocol, TrafficAttributes
from .kinds import Mode, Plane
from .table import FaultTable


class RpcDroppedByFault(NodeUnreachable):
    """A fault dropped a call: the server sends no response, and the caller waits until its timeout."""


@dataclass(eq=False, repr=False)
class FaultyControlChannel:
    """Applies faults to the control calls (RPCs) between this node and other nodes.

    The callback ``_name_of`` returns the name of the node at an address, or "" if it is unknown.
    """

    _inner: ControlRpcTransport
    _table: FaultTable
    _clock: Clock
    _name_of: Callable[[str], str]

    async def measure_round_trip(self, address: str, *, sender: str, timeout_s: float) -> float:
        call = self._inner.measure_round_trip(address, sender=sender, timeout_s=timeout_s)
        return await self._call_with_faults(address, timeout_s, call)

    async def announce_revision(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        call = self._inner.announce_revision(address, sender=sender, revision=revision, timeout_s=timeout_s)
        return await self._call_with_faults(address, timeout_s, call)

    async def check_suspects(self, address: str, *, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        _refuse_if_cut_off(self._table, self._name_of(address), self._clock.now())
        return await self._inner.check_suspects(address, sender=sender, suspects=suspects)

    async def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes]:
        """Stream another node's log, applying faults to the request and to each chunk."""
        await self._apply_faults(Direction.OUTGOING, address, self._clock.now() + timeout_s)
        pieces = self._inner.read_log(address, sender=sender, wanted=wanted, timeout_s=timeout_s)
        async with aclosing(pieces):
            async for piece in pieces:
                await self._apply_faults(Direction.INCOMING, address, self._clock.now() + timeout_s)
                yield piece

    def serve_control_calls(self, answers: ControlRpcHandler) -> None:
        """Serve RPCs from other nodes with the handler ``answers``, subject to the active faults.

        An RPC that a fault blocks raises NodeUnreachable or RpcDroppedByFault instead of being answered.
        """
        self._inner.serve_control_calls(FaultyControlHandler(answers, self._table, self._clock))

    async def _call_with_faults[Answer](
        self, address: str, timeout_s: float, call: Coroutine[None, None, Answer]
    ) -> Answer:
        deadline = self._clock.now() + timeout_s
        try:
            await self._apply_faults(Direction.OUTGOING, address, deadline)
            answer = await call
        finally:
            call.close()
        await self._apply_faults(Direction.INCOMING, address, deadline)
        return answer

    async def _apply_faults(self, direction: Direction, address: str, deadline: float) -> None:
        if self._table.is_empty:
            return
        now, peer = self._clock.now(), self._name_of(address)
        treatment = self._table.apply_to_traffic(_control_rpc_attributes(self._table, direction, peer), now)
        late = treatment.delay_s > max(0.0, deadline - now)
        if treatment.mode is None and not late:
            if treatment.delay_s > 0:
                await self._clock.sleep(treatment.delay_s)
            return
        if treatment.mode is not Mode.REJECT:
            await self._clock.sleep(max(0.0, deadline - now))
        raise NodeUnreachable(f"{peer or 'the host'} cannot be reached: a fault cuts it off")


class FaultyControlHandler:
    """Applies faults to the control calls (RPCs) that arrive from other nodes, and to their responses.

    Each method raises RpcDroppedByFault if a fault silently drops the call, and NodeUnreachable if a fault
    rejects it.
    """

    def __init__(self, inner: ControlRpcHandler, table: FaultTable, clock: Clock) -> None:
        self._inner = inner
        self._table = table
        self._clock = clock

    def on_probe(self, sender: str) -> None:
        self._apply_faults(Direction.INCOMING, sender)
        self._inner.on_probe(sender)
        self._apply_faults(Direction.OUTGOING, sender)

    def on_revision_announced(self, sender: str, revision: int) -> int:
        self._apply_faults(Direction.INCOMING, sender)
        own_revision = self._inner.on_revision_announced(sender, revision)
        self._apply_faults(Direction.OUTGOING, sender)
        return own_revision

    async def on_suspects(self, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        if sender not in suspects:  # the notice of a cut passes all faults (cut_peers.py)
            _refuse_if_cut_off(self._table, sender, self._clock.now())
        return await self._inner.on_suspects(sender, suspects)

    def on_log_request(self, sender: str, wanted: bytes) -> AsyncGenerator[bytes]:
        self._apply_faults(Direction.INCOMING, sender)
        return self._inner.on_log_request(sender, wanted)

    def _apply_faults(self, direction: Direction, peer: str) -> None:
        if self._table.is_empty:
            return
        traffic = _control_rpc_attributes(self._table, direction, peer)
        mode = self._table.apply_to_traffic(
            traffic, self._clock.now(), can_wait=False
        ).mode  # only callers delay
        if mode is not None:
            refusal = RpcDroppedByFault if mode is Mode.DROP else NodeUnreachable
            raise refusal(f"a fault cuts {peer} off")


def faults_that_cut_off(
    table: FaultTable, peer: str, now: float, port: int = GOSSIP_PORT
) -> Iterator[FaultApplier]:
    """Yield the faults that would stop all of Docker's gossip, or of another port, with a peer.

    Lesser faults do not count: Docker tries each probe on several paths, and also over TCP.
    """
    for direction in (Direction.OUTGOING, Direction.INCOMING):
        traffic = _control_rpc_attributes(table, direction, peer, port)
        for active in table.faults_matching_traffic(traffic, now):
            if active.fault.kind.stops_all_traffic(active.fault.start, now):
                yield active


def _refuse_if_cut_off(table: FaultTable, peer: str, now: float) -> None:
    if any(faults_that_cut_off(table, peer, now)):
        raise NodeCutOff(f"a fault cuts {peer} off")


def _control_rpc_attributes(
    table: FaultTable, direction: Direction, peer: str, port: int = SWARM_PORT
) -> TrafficAttributes:
    return TrafficAttributes(
        Plane.CONTROL, direction, peer, node=table.node, protocol=IpProtocol.TCP, ports=(port,)
    )
