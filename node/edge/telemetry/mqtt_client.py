"""Connects to the MQTT broker in the setting `broker`: host:port, or the path of a unix socket."""

import asyncio
from typing import Any

import aiomqtt

from shoal.system.machine import timeouts

CHECKS_PER_KEEPALIVE = 2.5
"""A broker waits one and a half keepalive intervals (MQTT 3.1.1, 3.1.2.10), so the ping is in time."""


class _QuietClient(aiomqtt.Client):
    """Checks whether a ping is due only as often as the keepalive needs, and not every second.

    It also survives a connection that closes just after a write was queued, as under overload.
    """

    def _on_socket_register_write(self, client: Any, userdata: Any, sock: Any) -> None:
        def write() -> None:
            try:
                client.loop_write()
            except Exception as error:  # noqa: BLE001 - aiomqtt raises it from the pending call
                if not self._disconnected.done():
                    self._disconnected.set_exception(error)

        def add_writer() -> None:
            if sock.fileno() >= 0:  # aiomqtt would use the old number, which may be another socket's by now
                self._loop.add_writer(sock.fileno(), write)

        self._loop.call_soon_threadsafe(add_writer)

    async def _misc_loop(self) -> None:
        while not self._client.loop_misc():  # noqa: ASYNC110 - paho has no event for it
            await asyncio.sleep(max(1.0, self._client.keepalive / CHECKS_PER_KEEPALIVE))


def client(broker: str, **options: Any) -> aiomqtt.Client:
    """Create an MQTT client for ``broker``, which connects when it is used in ``async with``.

    Any ``options`` are passed on to aiomqtt.Client.
    """
    if broker.startswith("/"):
        return _QuietClient(broker, transport="unix", **options)
    host, _, port = broker.rpartition(":")
    return _QuietClient(host, int(port), **options)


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
