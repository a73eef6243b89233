"""Keeps a host from answering for the swarm from a view that lacks what the store has confirmed.

A read of the swarm's objects first waits for the view. Any other request waits only if it has not found
an object that the swarm may have. If the store cannot be reached, the answer says so.
"""

import re
from collections.abc import Awaitable, Callable

from ..errors import NetworkNotAttached, NetworkNotFound, NotFound
from . import filters as by
from . import select
from .http import Answer, Request
lazy from ..swarm.swarm import Swarm

STALE = "stale"
"""With `?stale=1`, a host answers from the view that it has. Shoal's own observers poll that way."""
_SWARM_OBJECTS = re.compile(r"/(services|tasks|secrets|configs|nodes|swarm)(/|$)")


async def answer_from_current_view(
    swarm: Swarm, request: Request, handle: Callable[[], Awaitable[Answer]]
) -> Answer:
    """Call ``handle`` when the view is current enough for the request. Raises NodeError."""
    if request.query_value(STALE) == "1":
        return await handle()
    is_about_swarm = bool(_SWARM_OBJECTS.match(request.path))
    if is_about_swarm and request.method == "GET":
        await swarm.prepare_read_of_manager(needs_quorum=True)
        return await handle()
    if _lists_swarm_networks(request):
        await swarm.prepare_read_of_manager(needs_quorum=False)
        return await handle()
    try:
        return await handle()
    except NetworkNotAttached:
        await swarm.catch_up_with_store()
        raise  # the start cannot be repeated, because its failure may have removed the container
    except NotFound as error:
        may_be_swarm_network = isinstance(error, NetworkNotFound) and request.query_value("scope") != "local"
        if not (is_about_swarm or may_be_swarm_network):
            raise
        has_view_changed = await swarm.catch_up_with_store()
        if not has_view_changed:
            raise
    return await handle()


def _lists_swarm_networks(request: Request) -> bool:
    if request.method != "GET" or request.path.rstrip("/") != "/networks":
        return False
    filters = by.parse(request.query_value("filters"), select.NETWORK_FILTERS)
    return by.matches_exactly(filters, "scope", "swarm")
