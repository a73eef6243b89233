"""Lets the programs of the tests' containers start late, to show races among them.

Computing takes no virtual time, so a program in the guest is ready at once, and on Docker it is not.
"""

import itertools
from collections.abc import Sequence
from typing import Any

from shoal.docker import api
from shoal.docker.api.images import ImageConfig

DELAY_S = 0.8
"""About what a Python server needs on Docker, and less than the second for which many tests wait."""
STEPS_MAX = 4
"""With more different delays, those of two neighbours would hardly differ."""


def uneven_delays(containers: int) -> tuple[tuple[float, ...], ...]:
    """Return the delays of the runs in which this many containers get ready in both orders.

    >>> uneven_delays(1), uneven_delays(3)
    ((), ((0.8, 0.4, 0.0), (0.0, 0.4, 0.8)))
    """
    if containers < 2:
        return ()
    count = min(containers, STEPS_MAX)
    rising = tuple(DELAY_S * number / (count - 1) for number in range(count))
    return rising[::-1], rising


class ContainerStarts:
    """Gives the new containers of the host ``node`` the delays ``delays_s`` in turn."""

    def __init__(self, transport: api.Transport, node: str, delays_s: Sequence[float]) -> None:
        self._transport, self._node, self._delays_s = transport, node, itertools.cycle(delays_s)
        self.most_at_once = 0
        """The most containers that have run side by side."""

    async def count(self) -> None:
        """Take note that a container is about to start."""
        listed = await api.try_send(self._transport, self._node, api.containers.ps(ended=True))
        states = [container.state for container in listed or ()]
        self.most_at_once = max(self.most_at_once, states.count("running") + states.count("created"))

    async def delay(self, container: dict[str, Any]) -> None:
        """Change the request that creates a container, so that its program starts late."""
        if (delay_s := next(self._delays_s, None)) is None:
            return
        image = await api.try_send(self._transport, self._node, api.images.inspect(container["Image"]))
        if image and (command := command_of(container, image.config)):
            container["Entrypoint"] = ["/bin/sh", "-c", f'sleep {delay_s:.2f}; exec "$@"', "sh"]
            container["Cmd"] = command


def command_of(container: dict[str, Any], image: ImageConfig) -> list[str]:
    """Return the command that a container runs, as Docker merges its settings with those of its image.

    >>> image = ImageConfig(entrypoint=("init",), cmd=("serve",))
    >>> [command_of(each, image) for each in ({}, {"Cmd": ["ask"]}, {"Entrypoint": [""], "Cmd": "ls"})]
    [['init', 'serve'], ['init', 'ask'], ['ls']]
    """
    entrypoint, arguments = container.get("Entrypoint"), container.get("Cmd")
    if not entrypoint and not arguments:
        arguments = image.cmd
    if entrypoint is None:
        entrypoint = image.entrypoint
    return [*filter(None, _as_list(entrypoint)[:1]), *_as_list(entrypoint)[1:], *_as_list(arguments)]


def _as_list(words: str | Sequence[str] | None) -> list[str]:
    return [words] if isinstance(words, str) else list(words or ())
