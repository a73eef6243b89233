"""Delays a node's calls to the nodes of other sites.

The caller waits for both directions, outside the call's timeout. So distance alone fails no call.
"""

from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from functools import partial

from ..interfaces import ControlRpcHandler, ControlRpcTransport
from .links import SiteLinks


class DistantControlTransport:
    """Wraps the calls between nodes. ``name_of`` returns the name of the node at a control address."""

    def __init__(self, inner: ControlRpcTransport, links: SiteLinks, name_of: Callable[[str], str]) -> None:
        self._inner, self._links, self._name_of = inner, links, name_of

    async def measure_round_trip(self, address: str, *, sender: str, timeout_s: float) -> float:
        call = partial(self._inner.measure_round_trip, address, sender=sender, timeout_s=timeout_s)
        distance_s = self._links.topology.round_trip_s(self._links.site, self._site_at(address))
        return distance_s + await self._call_over_link(address, call)

    async def announce_revision(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        call = partial(
            self._inner.announce_revision, address, sender=sender, revision=revision, timeout_s=timeout_s
        )
        return await self._call_over_link(address, call)

    async def check_suspects(self, address: str, *, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        call = partial(self._inner.check_suspects, address, sender=sender, suspects=suspects)
        return await self._call_over_link(address, call)

    async def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes]:
        """Stream another node's log, which begins one round trip later."""
        site = self._site_at(address)
        await self._links.wait_for_message(self._links.link_to(site))
        await self._links.wait_for_message(self._links.link_from(site))
        pieces = self._inner.read_log(address, sender=sender, wanted=wanted, timeout_s=timeout_s)
        async with aclosing(pieces):
            async for piece in pieces:
                yield piece

    def serve_control_calls(self, answers: ControlRpcHandler) -> None:
        self._inner.serve_control_calls(answers)

    def _site_at(self, address: str) -> str:
        return self._links.site_of(self._name_of(address))

    async def _call_over_link[Answer](self, address: str, call: Callable[[], Awaitable[Answer]]) -> Answer:
        site = self._site_at(address)
        await self._links.wait_for_message(self._links.link_to(site))
        answer = await call()
        await self._links.wait_for_message(self._links.link_from(site))
        return answer
