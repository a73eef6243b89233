"""Reads one connection from linked hops: the path of its first packet, the answer, and what is missing."""

from dataclasses import dataclass
from itertools import groupby, takewhile

from shoal.cluster.capture.hops import HOST, Hop, Role
from shoal.node.datapath.drops import DropReason


@dataclass(frozen=True, slots=True)
class Connection:
    """The paths of a connection's first packet and of its answer, as far as they are known."""

    request: list[Hop]
    answer: list[Hop]
    relayed: Connection | None = None
    """The connection that docker-proxy, or the host for the routing mesh, has opened for this one."""

    @property
    def parts(self) -> list[Connection]:
        """This connection, and the one that the host has opened for it."""
        return [self, *(self.relayed.parts if self.relayed else ())]

    @property
    def has_answer(self) -> bool:
        """Whether an answer has reached the caller. It may be a refusal."""
        return bool(self.answer) and _is_back(self.answer[-1], self.request[0])

    def places(self) -> list[str]:
        """Return what the request passes after its sender, such as "node-1", "tunnel", "node-2", "db"."""
        places = [node := self.request[0].node]
        for hop in (hop for part in self.parts for hop in part.request):
            if hop.node != node:
                places.append(node := hop.node)
            if hop.is_from_docker_proxy:
                places.append("docker-proxy")
            if hop.point.stage == "encapsulate":
                places.append("LAN" if hop.point.outer is None else "tunnel")
            elif hop.point.stage == "deliver" and hop.sandbox != HOST:
                places.append(hop.sandbox)
        return [place for place, _ in groupby(places)]

    def hops_until_close(self) -> set[Hop]:
        """Return the hops of its packets, without those that a sandbox sends once it has seen a FIN."""
        firsts = {
            sibling.way_here()[0]
            for part in self.parts
            for hop in (*part.request, *part.answer)
            for sibling in takewhile(lambda other: other.packet.role is not Role.CLOSES, hop.siblings)
        }
        return {hop for first in firsts for hop in first.tree()}

    def gaps(self) -> list[str]:
        """Return a sentence for each place at which a path breaks off without a known reason."""
        gaps = []
        for part in self.parts:
            last = part.request[-1]
            if not last.has_ended:
                gaps.append(f"the packet was last seen at {_place(last)}")
            elif last.has_lookalike:
                gaps.append(f"rules that Shoal does not record may have sent it on from {_place(last)}")
            if part.answer and part.answer[0].point.stage != "transmit" and not last.verdict:
                gaps.append(f"the answer was first seen at {_place(part.answer[0])}")
            if part.answer and not part.has_answer and not part.answer[-1].verdict:
                gaps.append(f"the answer was last seen at {_place(part.answer[-1])}")
        return gaps


def begins_connection(hop: Hop) -> bool:
    """Whether a hop is the first that was seen of a connection, at the sandbox that has made the packet."""
    is_first = hop.previous is None and hop.siblings[:1] == [hop] and not hop.is_relay
    return is_first and hop.point.is_outgoing and hop.packet.role in (Role.OPENS, Role.CARRIES)


def follow_connection(first: Hop) -> Connection:
    """Return the connection that begins with a hop. Of a repeated SYN, the one that got furthest counts."""
    repeated = [hop for hop in first.siblings if hop.packet.role is Role.OPENS and hop.previous is None]
    request = max((hop.last().way_here() for hop in (first, *repeated)), key=_success)
    answers = [
        sibling.last()
        for hop in request
        for sibling in hop.siblings
        if sibling.packet.flow != hop.packet.flow and sibling.number > hop.number
    ]
    answer = max(answers, key=lambda last: _is_back(last, first)).way_here() if answers else []
    relayed = next((hop.relayed for hop in request[-1].siblings if hop.relayed), None)
    return Connection(request, answer, follow_connection(relayed) if relayed else None)


def _success(way: list[Hop]) -> tuple[bool, int]:
    last = way[-1]
    has_arrived = last.verdict in ("", DropReason.NO_LISTENER, DropReason.NO_CONNECTION)
    return last.point.stage == "deliver" and has_arrived, len(way)


def _is_back(last: Hop, first: Hop) -> bool:
    return last.point.stage == "deliver" and last.siblings is first.siblings


def _place(hop: Hop) -> str:
    return f"{hop.point.interface} of {hop.node}"
