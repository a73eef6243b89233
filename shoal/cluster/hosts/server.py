"""Serves the operator port of hosts: their Engine API and the calls of protocol.py, to operators alone.

`python -m shoal.cluster.hosts.server NAME NODE=DESCRIPTOR...` serves nodes of the local cluster NAME.
"""

import asyncio
import socket
import ssl
import sys
import time
import traceback
from collections.abc import Callable, Mapping
from contextlib import closing
from functools import partial

import msgspec

from shoal.cluster.hosts import protocol, relay
from shoal.cluster.hosts.host import Host, open_host
from shoal.cluster.hosts.protocol import Request, Response
from shoal.cluster.record import ClusterError, require_running_cluster
from shoal.node.edge.http.access_control import tls_server_context
from shoal.node.edge.tls.authorization import authorize_engine_api_client
from shoal.node.errors import Forbidden
from shoal.system.decoding import prepared
from shoal.system.machine import descriptor_limit

OpenHost = Callable[[], Host]


async def serve_operators(hosts: Mapping[socket.socket, OpenHost]) -> None:
    """Serve a host at each listening socket, until cancelled. Raises OSError."""
    descriptor_limit.raise_open_file_limit()
    servers = []
    for listening, new_host in hosts.items():
        certificates = new_host().config.certificates
        assert certificates is not None, "a host without certificates has no operator port"
        context = tls_server_context(certificates, verifies_clients=True, protocols=(protocol.CALLS,))
        accept = relay.tls_protocol_factory(context, partial(_serve_operator, new_host))
        servers.append(await asyncio.get_running_loop().create_server(accept, sock=listening))
    await asyncio.gather(*(server.serve_forever() for server in servers))


async def _serve_operator(new_host: OpenHost, client: relay.Stream) -> None:
    tls: ssl.SSLObject = client.writer.get_extra_info("ssl_object")
    wants_calls = tls.selected_alpn_protocol() == protocol.CALLS
    try:
        authorize_engine_api_client(ssl.DER_cert_to_PEM_cert(tls.getpeercert(True) or b"").encode())
    except Forbidden as refusal:
        if wants_calls:
            await client.write(protocol.encode(_response(str(refusal), "cluster")))
        else:
            await relay.refuse(client, str(refusal), "403 Forbidden")
        return
    client.detect_dead_peer()
    with closing(new_host()) as host:
        if not wants_calls:
            await relay.relay_engine_api(
                client, partial(relay.connect_to_engine, host.config.remote_socket_path, host.config.name)
            )
            return
        while True:
            request = await protocol.read_body(client.reader, protocol.REQUEST_BYTES_MAX)
            await client.write(protocol.encode(await asyncio.to_thread(_answer, host, request)))


def _answer(host: Host, message: bytes) -> Response:
    try:
        request = msgspec.msgpack.decode(message, type=prepared(Request))
        types = protocol.signature_of(request.part, request.method).parameters
        if len(types) != len(request.arguments):
            raise msgspec.ValidationError(f"{request.method} takes {len(types)} arguments")
        arguments = [
            msgspec.convert(value, prepared(kind))
            for value, kind in zip(request.arguments, types, strict=True)
        ]
        return _response(getattr(getattr(host, request.part), request.method)(*arguments))
    except msgspec.DecodeError as error:
        return _response(f"this is not a call ({error}): use the same Shoal on all machines", "cluster")
    except (ClusterError, OSError) as error:
        return _response(
            str(error), next(name for name, kind in protocol.ERRORS.items() if isinstance(error, kind))
        )
    except Exception as error:  # noqa: BLE001 - the operator must hear of it
        traceback.print_exc()
        return _response(f"the supervisor of {host.config.name} has a bug: {error!r}", "cluster")


def _response(result: object, error: str = "") -> Response:
    return Response(time.monotonic(), time.time(), result, error)


def main() -> None:
    """Serve the nodes that the command line names."""
    cluster = require_running_cluster(sys.argv[1])
    descriptors = dict(argument.split("=") for argument in sys.argv[2:])
    hosts = {
        socket.socket(fileno=int(number)): partial(open_host, cluster, node)
        for node, number in descriptors.items()
    }
    asyncio.run(serve_operators(hosts))


if __name__ == "__main__":
    main()
