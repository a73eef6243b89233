"""Leads the datagrams for hosts of other sites over the links to those sites."""

from collections.abc import Callable

from ..chaos.delayed_sender import DelayedSender
from ..chaos.kernel_effects import Effects
from ..chaos.senders import MARK
from ..chaos.underlay import ENCAPSULATION_BYTES, ESP_HEADERS_BYTES, HEADERS_BYTES
from ..datapath.drops import DropReason
from ..interfaces import Channel, Underlay
from ..wire import esp, ethernet
from ..wire.super_frame import segment_count
from .links import SiteLinks


class LinkedUnderlay:
    """Wraps an underlay, and applies the links between sites at the sender.

    ``name_of`` returns the name of the node at an underlay address. This is a ScheduledDeliveryUnderlay: a
    datagram that a fault has delayed enters its link at the end of that delay.
    """

    def __init__(self, inner: Underlay, links: SiteLinks, name_of: Callable[[str], str]) -> None:
        self._inner, self._links, self._name_of = inner, links, name_of
        self._clock, self._counters = links.parts.clock, links.parts.counters
        self._sender = DelayedSender(inner, self._clock, links.parts.lateness, self._count_lost)
        self.register_receiver, self.change_udp_port = inner.register_receiver, inner.change_udp_port

    @property
    def held(self) -> int:
        """The number of datagrams that are on their way over a link."""
        return self._sender.held

    def is_in_other_site(self, address: str) -> bool:
        """Return whether a link lies between this node and the node at an underlay address."""
        return self._links.site_of(self._name_of(address)) != self._links.site

    def offload(self, address: str, header_bytes: int, mtu: int) -> Effects | None:
        """Return the effects of the link to the node at an address, as LinkDirection.offload() does."""
        link = self._links.link_to(self._links.site_of(self._name_of(address)))
        return () if link is None else link.offload(header_bytes, mtu)

    def send(self, channel: Channel, destination: str, flow_hash: int, datagram: bytes) -> bool:
        if not self.is_in_other_site(destination):
            return self._inner.send(channel, destination, flow_hash, datagram)
        sent_at = self._links.parts.frame_sent_at(self._clock.now())
        return self.send_at(channel, destination, flow_hash, datagram, sent_at)

    def send_at(
        self, channel: Channel, destination: str, flow_hash: int, datagram: bytes, due: float
    ) -> bool:
        route = channel, destination, flow_hash
        link = self._links.link_to(self._links.site_of(self._name_of(destination)))
        if link is None:
            return self._sender.send_at(route, datagram, due)
        for part, effect in link.carry(datagram, _extra_bytes(channel, datagram), flow_hash, due):
            if not self._sender.send_at(route, part, max(due, effect.due)):
                self._count_lost(part)
        return True

    def count_arrival(self, channel: Channel, source: str, datagram: bytes) -> None:
        """Count a datagram from the node at ``source`` for its link, if it has crossed one."""
        if (link := self._links.link_from(self._links.site_of(self._name_of(source)))) is not None:
            link.count_arrival(datagram, _extra_bytes(channel, datagram))

    def _count_lost(self, datagram: bytes) -> None:
        self._counters.record_drop(DropReason.UNDERLAY_FULL, segment_count(datagram))


def _extra_bytes(channel: Channel, datagram: bytes) -> int:
    """Return by how much the IP packet on a real link would be longer than a datagram."""
    # The trailer that names a sender is Shoal's own, so following calls must not load a link.
    trailer_bytes = int.from_bytes(datagram[2:4], "big") if datagram[7:8] == MARK else 0
    if channel is Channel.CABLE:  # the hosts' LAN stands for a real network, which needs no tunnel
        return -ENCAPSULATION_BYTES - ethernet.HEADER_BYTES - trailer_bytes
    return (ESP_HEADERS_BYTES if datagram.startswith(esp.LABEL) else HEADERS_BYTES) - trailer_bytes
