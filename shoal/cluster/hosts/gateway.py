"""The process that stands on this machine for a swarm on other machines, in the place of a supervisor.

It offers each host's Engine API at the same unix socket that a local host would have, so DOCKER_HOST needs no
certificate, and stays right when a host gets another address. For each connection to its command socket, it
brings cluster.json up to date (gateway_client.py).

    python -m shoal.cluster.hosts.gateway NAME DESCRIPTOR
"""

import asyncio
import os
import socket
import sys
from functools import partial

import msgspec

from shoal.cluster.connections import connect_store
from shoal.cluster.hosts import members, protocol, relay
from shoal.cluster.hosts.client import describe_unreachable_host
from shoal.cluster.processes import identify_process
from shoal.cluster.record import Cluster, ClusterError, load
from shoal.cluster.trace_notes import is_traced
from shoal.kvstore.errors import StoreError
from shoal.node.edge.sockets import unix_socket
from shoal.node.edge.trace_marks import mark_of_peer, with_mark_header
from shoal.system.machine import descriptor_limit, timeouts

POLL_S = 2.0
"""The interval of the checks whether the cluster's folder has been deleted."""


class Gateway:
    """Keeps the record and the engine sockets of a cluster on other machines."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._store = connect_store(cluster)
        self._engines: dict[str, asyncio.Server] = {}
        self._refreshing = asyncio.Lock()
        self._next_refresh: asyncio.Task[str] | None = None

    async def run(self, commands: socket.socket) -> None:
        """Serve until the command socket's file is deleted or replaced."""
        path = self._cluster.command_socket
        identity = unix_socket.file_identity(path)
        await asyncio.start_unix_server(partial(relay.handle_connection, self._answer_command), sock=commands)
        while identity is not None and unix_socket.file_identity(path) == identity:  # noqa: ASYNC110 - a file has no event
            await asyncio.sleep(POLL_S)

    async def _answer_command(self, client: relay.Stream) -> None:
        try:
            answer = {"warning": await self._refresh()}
        except OSError as error:
            answer = {"error": str(error)}
        await client.write(msgspec.json.encode(answer))

    async def _refresh(self) -> str:
        """Update the record, and return a warning or "". Callers share an update that has not begun yet."""
        if self._next_refresh is None:
            self._next_refresh = asyncio.create_task(self._update_record())
        return await asyncio.shield(self._next_refresh)

    async def _update_record(self) -> str:
        cluster, warning = self._cluster, ""
        async with self._refreshing:
            self._next_refresh = None
            try:
                async with timeouts.timeout(members.ANSWER_S):
                    nodes = await members.read_nodes(self._store, cluster, cluster.etcd_endpoints)
                if not nodes:
                    raise ValueError("it has no host")
                cluster.nodes = nodes
            except (StoreError, TimeoutError, ValueError) as error:
                reason = str(error) or "it does not answer"
                warning = (
                    f"The members cannot be read from etcd ({reason}), so these are the last known hosts."
                )
            await asyncio.gather(*(members.update_state(entry, cluster) for entry in cluster.nodes))
            await self._update_engine_sockets()
            cluster.supervisor = identify_process(os.getpid())
            cluster.save_record()
        return warning

    async def _update_engine_sockets(self) -> None:
        configs = {entry.config.name: entry.config for entry in self._cluster.nodes}
        for node in self._engines.keys() - configs.keys():
            self._engines.pop(node).close()
        for node in configs.keys() - self._engines.keys():
            configs[node].directory.mkdir(mode=0o700, exist_ok=True)
            serve = partial(self._relay_to_engine, node)
            self._engines[node] = await asyncio.start_unix_server(
                partial(relay.handle_connection, serve),
                sock=unix_socket.listen(configs[node].socket_path),
                backlog=relay.CONNECTIONS_MAX,
            )

    async def _relay_to_engine(self, node: str, client: relay.Stream) -> None:
        """Relay a connection. The host cannot see its process, so it is told the mark of a traced command."""

        async def connect() -> relay.Stream:
            engine = await self._connect_to_engine(node)
            if mark:
                await engine.write(with_mark_header(await client.read(), mark))
            return engine

        mark = mark_of_peer(client.writer.get_extra_info("socket")) if is_traced(self._cluster) else ""
        await relay.relay_engine_api(client, connect)

    async def _connect_to_engine(self, node: str) -> relay.Stream:
        """Connect to a host's Engine API, at its new address if it has moved. Raises ClusterError."""
        if self._cluster.tls:  # without a certificate, nothing would show that another host answers
            try:
                return await self._connect_to_known_address(node)
            except ClusterError:
                pass
        await self._refresh()
        return await self._connect_to_known_address(node)

    async def _connect_to_known_address(self, node: str) -> relay.Stream:
        entry = self._cluster.node_by_name(node)
        try:
            async with timeouts.timeout(members.ANSWER_S):
                if not entry.no_access:
                    return await relay.connect_to_operator_port(entry, for_calls=False)
                if entry.is_alive and entry.config.engine_address and not self._cluster.tls:
                    address = protocol.split_address(entry.config.engine_address)
                    return relay.Stream(*await asyncio.open_connection(*address))
        except OSError as error:
            raise ClusterError(describe_unreachable_host(entry, error)) from None
        raise ClusterError(entry.why_not_running() or entry.no_access)


async def _main() -> None:
    if (cluster := load(sys.argv[1])) is not None:
        await Gateway(cluster).run(socket.socket(fileno=int(sys.argv[2])))


if __name__ == "__main__":
    os.setsid()  # posix_spawn cannot do this in a Python built for an old C library, such as conda's
    os.umask(0o077)
    descriptor_limit.raise_open_file_limit()
    asyncio.run(_main())
