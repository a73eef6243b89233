"""Serves DNS to one sandbox at 127.0.0.11, over UDP and TCP.

A query that cannot be answered locally is forwarded to each upstream server in turn, over the same protocol,
with a timeout of 4 s. Servers given with `--dns` are queried from the sandbox's network stack, and the host's
servers from the host's stack (moby: libnetwork/resolver.go). An injected fault may delay or drop any query.
"""

import asyncio
from contextlib import closing

from ..dns.resolver import (
    QueryToForward,
    Resolver,
    is_usable_upstream_response,
    refused_response,
    servfail_response,
)
from ..model.failpoint import Failpoint, PacketFaultEffect
from ..stack.name_sockets import ByteStream, DnsServerSockets
from ..stack.sandbox import Sandbox
from ..stack.sockets import TextAddress
from ..tasks import TaskScope, report_unexpected_exception

FORWARD_S = 4.0
"""Timeout for each upstream server."""
FORWARDS_MAX = 1024
"""Limit on pending queries. Further UDP queries that cannot be answered at once get SERVFAIL."""
STREAMS_MAX = 64
STREAM_IDLE_S = 8.0


class NameServer:
    """The embedded DNS server of one sandbox. It serves from construction until the sandbox is closed."""

    def __init__(self, sandbox: Sandbox, resolver: Resolver, failpoint: Failpoint, host: Sandbox) -> None:
        self._host = host
        self._sandbox = sandbox
        self._resolver = resolver
        self._failpoint = failpoint
        self._tasks = TaskScope(report_unexpected_exception)
        self._streams = 0
        self._sockets = sandbox.name_sockets()
        self._sockets.set_query_handler(self._answer_datagram)
        self._tasks.start(self._accept(), "name server")

    def close(self) -> None:
        """Cancel all pending DNS queries. The server's sockets stay open until the sandbox is closed."""
        self._tasks.cancel()

    def _upstream_sockets_for(self, forward: QueryToForward) -> DnsServerSockets:
        return self._host.name_sockets() if forward.from_host else self._sockets

    # -- UDP --------------------------------------------------------------------------------------

    def _answer_datagram(self, query: bytes, client: TextAddress) -> bytes | None:
        answer = self._resolver.answer(query)
        disruption = self._failpoint()
        if disruption.lost or answer is None:
            response = None
        elif disruption.refused:
            response = refused_response(query)
        elif not isinstance(answer, QueryToForward) and disruption.delay_s <= 0:
            response = answer
        elif self._tasks.running_task_count >= FORWARDS_MAX:
            response = servfail_response(query)
        else:
            self._tasks.start(self._answer_udp_in_background(query, answer, disruption, client), "DNS query")
            return None
        self._resolver.report_outcome(query, response)
        return response

    async def _answer_udp_in_background(
        self, query: bytes, answer: bytes | QueryToForward, disruption: PacketFaultEffect, client: TextAddress
    ) -> None:
        if disruption.delay_s > 0:
            await self._sandbox.clock.sleep(disruption.delay_s)
        if isinstance(answer, QueryToForward):
            answer = await self._forward_datagram(answer)
        self._resolver.report_outcome(query, answer)
        self._sockets.send_udp_response(answer, client)

    async def _forward_datagram(self, forward: QueryToForward) -> bytes:
        for server in forward.servers:
            try:
                async with asyncio.timeout(FORWARD_S):
                    reply = await self._upstream_sockets_for(forward).query_upstream_server(
                        server, forward.query
                    )
            except OSError:
                continue  # unreachable or timed out (TimeoutError is an OSError)
            if is_usable_upstream_response(forward.query, reply):
                return reply
        return servfail_response(forward.query)

    # -- TCP --------------------------------------------------------------------------------------

    async def _accept(self) -> None:
        while True:
            try:
                stream = await self._sockets.accept_tcp_client()
            except OSError:
                return  # the sandbox was closed
            if self._streams >= STREAMS_MAX:
                stream.abort()
            else:
                self._tasks.start(self._serve_tcp_client(stream), "DNS connection")

    async def _serve_tcp_client(self, stream: ByteStream) -> None:
        """Answer the length-prefixed queries of one TCP client (RFC 1035 section 4.2.2)."""
        self._streams += 1
        try:
            while True:
                async with asyncio.timeout(STREAM_IDLE_S):
                    query = await _read_message(stream)
                answer = await self._answer_tcp_query(query)
                self._resolver.report_outcome(query, answer)
                if answer is None:
                    return
                await stream.write(len(answer).to_bytes(2, "big") + answer)
        except OSError:
            return  # the client has closed the stream, or is too slow
        finally:
            self._streams -= 1
            stream.close()

    async def _answer_tcp_query(self, query: bytes) -> bytes | None:
        answer = self._resolver.answer(query, stream=True)
        disruption = self._failpoint()
        if disruption.lost or answer is None:
            return None
        if disruption.refused:
            return refused_response(query)
        if disruption.delay_s > 0:
            await self._sandbox.clock.sleep(disruption.delay_s)
        return await self._forward_tcp_query(answer) if isinstance(answer, QueryToForward) else answer

    async def _forward_tcp_query(self, forward: QueryToForward) -> bytes:
        for server in forward.servers:
            try:
                async with asyncio.timeout(FORWARD_S):
                    reply = await self._query_upstream_over_tcp(server, forward)
            except OSError:
                continue
            if is_usable_upstream_response(forward.query, reply):
                return reply
        return servfail_response(forward.query)

    async def _query_upstream_over_tcp(self, server: str, forward: QueryToForward) -> bytes:
        with closing(await self._upstream_sockets_for(forward).connect_to_upstream_server(server)) as stream:
            await stream.write(len(forward.query).to_bytes(2, "big") + forward.query)
            return await _read_message(stream)


async def _read_message(stream: ByteStream) -> bytes:
    """Read one length-prefixed DNS message. Raises OSError, also at EOF."""
    length = int.from_bytes(await _read_exactly(stream, 2), "big")
    return await _read_exactly(stream, length)


async def _read_exactly(stream: ByteStream, count: int) -> bytes:
    data = b""
    while len(data) < count:
        part = await stream.read(count - len(data))
        if not part:
            raise ConnectionResetError("the stream ended within a message")
        data += part
    return data
