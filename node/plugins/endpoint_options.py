"""Builds the options of an endpoint and its container that the engine sends to network plugins.

CreateEndpoint has the options of the endpoint, Join those of the container, and ProgramExternalConnectivity
the ports that are published (moby: daemon/network.go buildCreateEndpointOptions,
daemon/container_operations.go buildSandboxOptions, libnetwork/netlabel).
"""

import base64
from collections.abc import Iterable
from typing import Any

from ..model.address import parse_mac
from ..model.network import EndpointOptions, NetworkRecord, PublishedPort

LABEL = "com.docker.network."
PORT_MAP = LABEL + "portmap"
EXPOSED_PORTS = LABEL + "endpoint.exposedports"
MAC_ADDRESS = LABEL + "endpoint.macaddress"
DNS_SERVERS = LABEL + "endpoint.dnsservers"
PROTOCOLS = {"tcp": 6, "udp": 17, "sctp": 132}
"""The engine sends IANA protocol numbers, not names."""


def options_for_create_endpoint(network: NetworkRecord, options: EndpointOptions) -> dict[str, Any]:
    """Return the options for a network plugin's CreateEndpoint request.

    The container's ports are omitted if the network is internal, or if another endpoint publishes them.
    """
    labels: dict[str, Any] = dict(options.driver_options)
    if not network.internal and not options.published_elsewhere:
        labels |= options_for_join(options)
    if not network.internal and options.dns_servers:
        labels[DNS_SERVERS] = list(options.dns_servers)
    if options.mac:
        labels[MAC_ADDRESS] = base64.b64encode(parse_mac(options.mac)).decode()  # as Go's JSON encodes []byte
    return labels


def options_for_join(options: EndpointOptions) -> dict[str, Any]:
    """Return the options for a network plugin's Join request: port bindings and exposed ports."""
    return {
        PORT_MAP: [
            _port_binding_json(port.protocol, port.container_port, port.host_address, port.first, port.last)
            for port in options.ports
        ],
        EXPOSED_PORTS: [_port_json(protocol, number) for number, protocol in options.exposed_ports],
    }


def options_for_external_connectivity(ports: Iterable[PublishedPort]) -> dict[str, Any]:
    """Return ProgramExternalConnectivity's options: the ports that were actually published."""
    ports = list(ports)
    return {
        PORT_MAP: [
            _port_binding_json(
                port.protocol, port.container_port, port.host_address, port.host_port, port.host_port
            )
            for port in ports
        ],
        EXPOSED_PORTS: [_port_json(port.protocol, port.container_port) for port in ports],
    }


def _port_json(protocol: str, number: int) -> dict[str, Any]:
    return {"Proto": PROTOCOLS[protocol], "Port": number}


def _port_binding_json(protocol: str, number: int, address: str, first: int, last: int) -> dict[str, Any]:
    host = {"HostIP": address, "HostPort": first, "HostPortEnd": last}
    return {**_port_json(protocol, number), "IP": "", **host}
