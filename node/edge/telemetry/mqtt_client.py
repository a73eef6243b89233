"""Connects to the MQTT broker in the setting `broker`: host:port, or the path of a unix socket."""

import asyncio
from typing import Any

import aiomqtt

from shoal.system.machine import timeouts


def client(broker: str, **options: Any) -> aiomqtt.Client:
    """Create an MQTT client for ``broker``, which connects when it is used in ``async with``.

    Any ``options`` are passed on to aiomqtt.Client.
    """
    if broker.startswith("/"):
        return aiomqtt.Client(broker, transport="unix", **options)
    host, _, port = broker.rpartition(":")
    return aiomqtt.Client(host, int(port), **options)


async def check_broker_reachable(broker: str, timeout_s: float) -> None:
    """Try a plain connection to the MQTT broker; raise OSError or TimeoutError if that fails.

    Call this before connecting with aiomqtt, whose connection attempt runs in a thread and cannot be
    cancelled.
    """
    async with timeouts.timeout(timeout_s):
        if broker.startswith("/"):
            _, writer = await asyncio.open_unix_connection(broker)
        else:
            host, _, port = broker.rpartition(":")
            _, writer = await asyncio.open_connection(host, int(port))
    writer.close()
