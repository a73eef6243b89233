"""Defines the kinds of fault, each as a subclass of FaultStep.

From each class, Shoal derives the step for scenarios and scripts, its JSON schema, its description, and its
`shoal chaos` subcommand. Required fields become arguments of the subcommand, and other fields become options.
A class without a ``command`` attribute has a hand-written subcommand in cli/commands/chaos.py or
chaos_custom.py.

A fault that impairs traffic in a new way also needs a class in node/chaos/impairments, and a message in
chaos.proto.
"""

from collections.abc import Iterable
from typing import Annotated, Literal

import msgspec

from shoal.node.chaos.faults import Direction
from shoal.node.chaos.impairments.agent import ClockSkew
from shoal.node.chaos.impairments.carrier import LinkDown
from shoal.node.chaos.impairments.link import Bandwidth, Delay, MtuLimit
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Corrupt, Duplicate, Loss, Reorder
from shoal.node.chaos.kinds import Flows, Mode, Plane
from shoal.node.errors import InvalidParameter
from shoal.scenario.schema.call_fault_steps import CallFaultStep
from shoal.scenario.schema.call_fault_steps import LoseReplyStep as LoseReplyStep
from shoal.scenario.schema.host_fault_steps import HOST_FAULT_STEPS
from shoal.scenario.schema.step import ChaosCliParameter, ChaosCommand, FaultStep
from shoal.scenario.schema.values import BANDWIDTH, BYTES, FRACTION, Seconds, seconds

EVERYWHERE = (Plane.DATA, Plane.CABLE, Plane.CONTROL, Plane.STORE)
_SHAPE_TEXTS = {"ring": "into overlapping majorities (ring)", "bridge": "into overlapping halves (bridge)"}
Fraction = Annotated[float, ChaosCliParameter(unit="fraction"), FRACTION]


class PartitionStep(FaultStep, tag="partition", frozen=True, kw_only=True):
    """Cuts the network between `groups` of hosts, or cuts the hosts in `on` off from `peers` or all
    others. A host that no longer reaches a majority of the managers loses etcd, unless the step selects
    planes, networks, containers, protocols, ports or flows."""

    groups: tuple[tuple[str, ...], ...] = ()
    """The sides, each a list of hosts."""
    one_way: bool = False
    """Only packets from the first group to the others are lost."""
    mode: Mode = Mode.DROP
    """`drop` discards packets silently, and `reject` gives the sender an error."""
    flows: Flows = Flows.ALL
    """The connections to cut. `established` selects those that carried traffic before the fault. `payload`
    blocks only TCP data, so handshakes still succeed."""
    flap: Seconds = seconds(0.0)
    """Switches the partition on and off at this interval."""
    shape: Literal["ring", "bridge"] | None = None
    """Makes the sides overlap. In a `ring`, each host of `on` reaches just enough neighbours for a majority.
    A `bridge` splits `on` or `containers` in half, and only the middle member reaches both halves."""
    spared: tuple[str, ...] | None = msgspec.field(name="except", default=None)
    """Cuts `containers`, as one side, off from all containers except these."""
    majority: bool = True
    """If false, etcd is a machine of its own, which a host loses only if it is cut off from `etcd_site`."""

    @property
    def cuts_whole_hosts(self) -> bool:
        """Whether the step selects no part of the traffic between its hosts."""
        return self.flows is Flows.ALL and not (self.planes or self.networks or self.selects_packets)

    @property
    def follows_majority(self) -> bool:
        """Whether the hosts that it leaves without a majority of the managers lose the store."""
        return self.majority and self.cuts_whole_hosts

    def with_other_side(self, containers: Iterable[str]) -> PartitionStep:
        """Return the step with the `to` that follows from its `except`, among all ``containers``."""
        if self.spared is None or self.to:
            return self
        others = tuple(name for name in containers if name not in (*self.containers, *self.spared))
        return msgspec.structs.replace(self, to=others)

    def to_impairment(self) -> Partition:
        return Partition(self.mode, self.flows, self.flap)

    def describe(self) -> str:
        sides = [",".join(group) for group in self.groups]
        between = f"{sides[0]} --x--> {' '.join(sides[1:])}" if self.one_way and sides else " | ".join(sides)
        between = _SHAPE_TEXTS[self.shape] if self.shape else between
        return (
            self.to_impairment().describe(f"cut {between}".strip())
            + self.to_impairment().description_suffix()
        )


class LossStep(FaultStep, tag="loss", frozen=True, kw_only=True):
    """Drops packets and calls at random."""

    rate: Fraction
    """The fraction of packets to drop, as in `5%` or `0.05`."""
    burst: Annotated[float, ChaosCliParameter("Mean number of packets that are lost in a row.")] = 1.0

    command = ChaosCommand(
        "loss",
        """Drop a fraction of all packets and calls.

        shoal chaos loss 10%
        shoal chaos loss 5% --burst 8 --on node-1 --peer node-3   8 in a row
        shoal chaos loss 100% --plane control --on node-2
        shoal chaos loss 20% --container db --port 5432
        shoal chaos loss 20% --protocol udp                       of all containers
        """,
    )

    @property
    def is_baseline(self) -> bool:
        return self.rate == 0

    def to_impairment(self) -> Loss:
        return Loss(self.rate, self.burst)


class DelayStep(FaultStep, tag="delay", frozen=True, kw_only=True):
    """Delays packets and calls, including those to published ports, without changing their order."""

    delay: Seconds
    """The delay of each packet."""
    jitter: Annotated[Seconds, ChaosCliParameter("Vary the delay by up to this time.")] = seconds(0.0)

    command = ChaosCommand(
        "delay",
        """Delay packets and calls, including those to published ports. Their order stays the same.

        shoal chaos delay 50ms --on node-1
        shoal chaos delay 100ms --jitter 40ms --plane data --network app
        shoal chaos delay 200ms --container web --to db
        """,
    )

    @property
    def is_baseline(self) -> bool:
        return not self.delay

    def to_impairment(self) -> Delay:
        return Delay(self.delay, self.jitter)


class ReorderStep(FaultStep, tag="reorder", frozen=True, kw_only=True):
    """Holds some packets back, so that later packets arrive first."""

    rate: Fraction
    """The fraction of packets to reorder, as in `5%` or `0.05`."""
    hold: Annotated[Seconds, ChaosCliParameter("How long a reordered packet is held back.")] = seconds(0.01)

    command = ChaosCommand(
        "reorder",
        """Reorder a fraction of the packets, by holding them back.

        shoal chaos reorder 25%
        shoal chaos reorder 5% --hold 50ms --on node-2
        """,
    )

    @property
    def is_baseline(self) -> bool:
        return self.rate == 0

    def to_impairment(self) -> Reorder:
        return Reorder(self.rate, self.hold)


class DuplicateStep(FaultStep, tag="duplicate", frozen=True, kw_only=True):
    """A fraction `rate` of all packets arrives twice."""

    rate: Fraction
    """The fraction of packets to duplicate, as in `5%` or `0.05`."""

    command = ChaosCommand(
        "duplicate",
        """Send a fraction of the packets twice.

        shoal chaos duplicate 5%
        """,
    )

    @property
    def is_baseline(self) -> bool:
        return self.rate == 0

    def to_impairment(self) -> Duplicate:
        return Duplicate(self.rate)


class CorruptStep(FaultStep, tag="corrupt", frozen=True, kw_only=True):
    """Flips one bit in a fraction `rate` of all packets. The receiver drops most of them."""

    rate: Fraction
    """The fraction of packets to corrupt, as in `5%` or `0.05`."""

    command = ChaosCommand(
        "corrupt",
        """Flip one bit in a fraction of the packets. The receiver notices most of them, and drops them.

        shoal chaos corrupt 1% --on node-1 --plane data
        """,
    )

    @property
    def is_baseline(self) -> bool:
        return self.rate == 0

    def to_impairment(self) -> Corrupt:
        return Corrupt(self.rate)


class BandwidthStep(FaultStep, tag="bandwidth", frozen=True, kw_only=True):
    """Limits the bandwidth to each peer. Excess packets wait in a queue, and are lost if it is full."""

    bits_per_second: Annotated[float, ChaosCliParameter(name="rate", unit="bandwidth"), BANDWIDTH]
    """The limit for each peer, as in `10mbit`."""
    queue_bytes: Annotated[
        int, ChaosCliParameter("Bytes that can wait in the queue.", "queue", "bytes"), BYTES
    ] = 256 << 10

    command = ChaosCommand(
        "bandwidth",
        """Limit the bandwidth to each peer. Packets that do not fit into the queue are lost.

        shoal chaos bandwidth 10mbit
        shoal chaos bandwidth 512kbit --queue 16k --on node-1 --peer node-2
        """,
    )

    def to_impairment(self) -> Bandwidth:
        return Bandwidth(self.bits_per_second, self.queue_bytes)


class MtuStep(FaultStep, tag="mtu", frozen=True, kw_only=True):
    """Silently drops packets that have more bytes than `mtu`: an MTU black hole."""

    mtu: int
    """The size of the largest packet that passes, in bytes."""

    command = ChaosCommand(
        "mtu",
        """Silently drop packets that are longer than MTU bytes: an MTU black hole.

        Pings and small pages work, but large answers never arrive. Packets of an overlay network are 50 bytes
        longer than the network's MTU.

        shoal chaos mtu 1400
        shoal chaos mtu 1450 --on node-2 --direction outgoing
        """,
    )

    def to_impairment(self) -> MtuLimit:
        return MtuLimit(self.mtu)


class LinkDownStep(FaultStep, tag="link-down", frozen=True, kw_only=True):
    """Takes down the links of `containers` to `networks`. If you leave out one of the two keys, it means all.
    The containers lose their carrier at once, and keep their addresses and routes."""

    only_planes = (Plane.CONTAINERS,)

    def check_selection(self) -> None:
        """Raise InvalidParameter unless the step selects whole links."""
        if not (self.containers or self.networks):
            raise InvalidParameter("say whose links go down: name containers, networks or both")
        if self.to or self.peers or self.protocols or self.ports or self.direction is not Direction.BOTH:
            raise InvalidParameter(
                "a link goes down as a whole: for one direction, peer, protocol or port, use a partition"
            )

    def to_impairment(self) -> LinkDown:
        return LinkDown()


class SlowNodeStep(FaultStep, tag="slow-node", frozen=True, kw_only=True):
    """Adds a `delay` to all that the hosts send and receive, including calls to each other and to etcd."""

    delay: Seconds
    """The time that is added to each packet and call."""

    only_planes = EVERYWHERE
    command = ChaosCommand(
        "slow",
        """Make hosts slow: delay all their packets and calls, including those to the store.

        shoal chaos slow 200ms --on node-2 --for 1m
        """,
    )

    @property
    def is_baseline(self) -> bool:
        return not self.delay

    def to_impairment(self) -> Delay:
        return Delay(self.delay)

    def default_planes(self) -> tuple[Plane, ...]:
        return (Plane.CONTAINERS,) if self.selects_packets else EVERYWHERE

    def describe(self) -> str:
        return f"{super().describe()} on all planes"


class ClockSkewStep(FaultStep, tag="clock-skew", frozen=True, kw_only=True):
    """Changes the clocks of hosts or containers."""

    rate: float = 1.0
    """The clock's speed, as a multiple of normal. It affects only sleeps and timers that start during the
    fault. Afterwards, the clock keeps any lead."""
    offset: Seconds = seconds(0.0)
    """Moves the time of day forward, or back if negative."""

    def to_impairment(self) -> ClockSkew:
        return ClockSkew(self.rate, self.offset)


FAULT_STEPS = (
    *(row for row in FaultStep.__subclasses__() if row.__module__ == __name__),
    *HOST_FAULT_STEPS,
    *CallFaultStep.__subclasses__(),
)
