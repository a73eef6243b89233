"""Starts and connects to etcd for the swarms that users create with `docker swarm init`.

The node asks its supervisor, the process that started it, to run the new etcd. So the swarm's data survives
the node's death, as it would on the other managers of a real swarm.
"""

import asyncio
import json
import time
from collections.abc import Callable
from typing import Any

from shoal.kvstore.store import Store
from shoal.system.machine import timeouts

from ..config import AUTHORITIES, NodeConfig
from ..errors import Unavailable
from ..interfaces import NullSwarmStoreProvider
from .held_leases import open_store
lazy from .tls import x509


class SwarmEtcdManager(NullSwarmStoreProvider):
    """Starts, connects to and removes the etcd of a swarm that a user creates with `docker swarm init`.

    It implements SwarmStoreProvider. To start or remove an etcd, it sends a request to the node's supervising
    process, over the unix socket ``config.store_starter``. ``supervisor`` is that process's PID, or 0 if
    there is none. ``credentials`` returns the gRPC credentials for etcd.
    """

    def __init__(self, config: NodeConfig, credentials: Callable[[], Any], supervisor: int = 0) -> None:
        self._supervisor = supervisor
        self._config = config
        self._credentials = credentials

    async def start(self) -> tuple[str, ...]:
        if self._config.store_starter is None:
            return await super().start()
        return (str((await self._request_etcd_start_or_removal(command="start-swarm-store"))["store"]),)

    def create_store_client(self, addresses: tuple[str, ...]) -> Store:
        return open_store(self._config, addresses, self._credentials, self._supervisor)

    async def remove_stores(self, addresses: tuple[str, ...]) -> None:
        if self._config.store_starter is not None:
            for address in addresses:
                await self._request_etcd_start_or_removal(command="remove-swarm-store", store=address)

    def create_certificate_authority(self, name: str) -> str:
        return x509.new_certificate_authority(name, time.time()).certificate.decode()

    def configured_ca_certificate(self) -> str:
        if self._config.certificates is None or not self._config.store:
            return ""
        return (self._config.certificates / AUTHORITIES).read_text()

    async def _request_etcd_start_or_removal(self, **words: str) -> dict[str, Any]:
        try:
            async with timeouts.timeout(what="the supervisor"):
                reader, writer = await asyncio.open_unix_connection(self._config.store_starter)
                writer.write(json.dumps(words).encode())
                writer.write_eof()
                answer: dict[str, Any] = json.loads(await reader.read())
                writer.close()
        except (OSError, ValueError, TimeoutError) as error:
            starter = self._config.store_starter
            raise Unavailable(f"the swarm gets no store: {starter} does not answer ({error})") from None
        if "error" in answer:
            raise Unavailable(f"the swarm gets no store: {answer['error']}")
        return answer
