"""The sockets of a real container's name server. The keeper opens them inside the container."""

import asyncio
import contextlib
import ipaddress
import socket
from collections.abc import Awaitable, Callable

import dns.exception
import dns.message
import dns.rdatatype

from ...stack.name_sockets import ADDRESS, PORT, ByteStream
from ...stack.sockets import Answer, TextAddress
from ..sockets.stream import SocketStream

DATAGRAM_BYTES_MAX = 65_535


def _address_family(address: str) -> int:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


class KernelDnsSockets:
    """The real UDP and TCP sockets on which the embedded DNS server answers inside a container.

    It implements DnsServerSockets (node/stack/name_sockets.py).
    """

    def __init__(self, open_socket: Callable[[int, int], Awaitable[socket.socket]]) -> None:
        self._open_socket = open_socket
        self._answer: Answer | None = None
        self._datagrams: socket.socket | None = None
        self._listener: socket.socket | None = None
        self._opened = asyncio.Event()

    def set_query_handler(self, answer: Answer) -> None:
        """Set the callback that answers DNS queries over UDP, once the sockets are open."""
        self._answer = answer

    def start_serving(self, datagrams: socket.socket, listener: socket.socket) -> None:
        """Start to serve DNS queries on this UDP socket and this TCP listener."""
        datagrams.setblocking(False)
        listener.setblocking(False)
        self._datagrams, self._listener = datagrams, listener
        asyncio.get_running_loop().add_reader(datagrams.fileno(), self._receive_query)
        self._opened.set()

    def _receive_query(self) -> None:
        assert self._datagrams is not None, "only an open socket can be read"
        try:
            query, client = self._datagrams.recvfrom(DATAGRAM_BYTES_MAX)
        except OSError:
            return  # an ICMP error for an earlier response
        answer = self._answer(query, client) if self._answer is not None else None
        if answer is not None:
            self.send_udp_response(answer, client)

    def send_udp_response(self, data: bytes, client: TextAddress) -> None:
        if self._datagrams is not None:
            with contextlib.suppress(OSError):  # the client has gone
                self._datagrams.sendto(data, client)

    async def accept_tcp_client(self) -> ByteStream:
        await self._opened.wait()
        if self._listener is None:
            raise ConnectionAbortedError("the sandbox is closed")
        connection, _ = await asyncio.get_running_loop().sock_accept(self._listener)
        return SocketStream(connection)

    async def query_upstream_server(self, server: str, query: bytes) -> bytes:
        loop = asyncio.get_running_loop()
        with await self._open_socket(socket.SOCK_DGRAM, _address_family(server)) as asked:
            asked.setblocking(False)
            await loop.sock_connect(asked, (server, PORT))
            await loop.sock_sendall(asked, query)
            while True:
                data = await loop.sock_recv(asked, DATAGRAM_BYTES_MAX)
                if data[:2] == query[:2]:
                    return data

    async def look_up(self, host: str) -> list[str]:
        """Return an address as it is, or ask the container's name server for a name. Raises OSError."""
        with contextlib.suppress(ValueError):
            return [str(ipaddress.ip_address(host))]
        if self._answer is None:
            raise OSError("the container's networks have no name server")
        for kind in (dns.rdatatype.A, dns.rdatatype.AAAA):
            try:
                query = dns.message.make_query(host, kind).to_wire()
                answer = dns.message.from_wire(await self.query_upstream_server(ADDRESS, query)).answer
            except dns.exception.DNSException as error:
                raise OSError(str(error)) from None
            if found := [str(record) for records in answer if records.rdtype == kind for record in records]:
                return found
        raise OSError("the name has no address")

    async def connect_to_upstream_server(self, server: str) -> ByteStream:
        opened = await self._open_socket(socket.SOCK_STREAM, _address_family(server))
        return await SocketStream.connect(opened, (server, PORT))

    def close(self) -> None:
        """Close the sockets."""
        for dns_socket in (self._datagrams, self._listener):
            if dns_socket is not None:
                asyncio.get_running_loop().remove_reader(dns_socket.fileno())
                dns_socket.close()
        self._datagrams = self._listener = None
        self._opened.set()
