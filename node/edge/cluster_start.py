"""Waits for the other nodes while a node starts."""

import asyncio
import os

from shoal.system.machine import timeouts

from ..agent import Agent
from ..errors import TimedOut

POLL_S = 0.01


async def wait_for_members(agent: Agent, names: tuple[str, ...]) -> None:
    """Wait until the node has joined its configured swarm, and sees all nodes in ``names`` as alive.

    Returns at once if the node has left that swarm. Raises TimedOut if the swarm does not form in time.
    """
    is_in_it = agent.formation.participation.join_listener.store == agent.config.store
    if not (names and agent.swarm_cache.is_present and is_in_it):
        return
    try:
        async with timeouts.timeout():
            while not agent.membership.has_joined:  # noqa: ASYNC110 - no event tells of it
                await asyncio.sleep(POLL_S)
            await agent.swarm_cache.wait_until(lambda view: all(name in view.members for name in names))
    except TimeoutError:
        raise TimedOut(f"the swarm has not formed in time: {timeouts.REMEDY}") from None


async def wait_until_closed(pipe: int) -> None:
    """Wait until the writers of a pipe have closed it, and close its reading end."""
    loop, closed = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(pipe, closed.set)
    try:
        await closed.wait()
    finally:
        loop.remove_reader(pipe)
        os.close(pipe)
