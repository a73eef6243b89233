"""Follows one TCP connection from this machine to a port that a host has opened on it."""

import asyncio
import contextlib
import socket
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import click

from shoal.cli.packet_trace import CONNECT_S, PacketPath, capture_during, path_of_probe, split_destination
from shoal.cluster.capture.hops import Role
from shoal.cluster.capture.links import describe_link
from shoal.cluster.capture.probe import Probe
from shoal.cluster.connections import connect_node
from shoal.cluster.record import Cluster, ClusterError, NodeEntry
from shoal.node.internet.uplink import NAME as UPLINK
from shoal.node.model.address import parse_ip
from shoal.scenario.schema.distance import request_allowance_s
from shoal.system.advice.suggestions import suggested_command

ANSWER_WAIT_S = 1.5
"""How long the connection stays open. The relay accepts it at once, so only the capture shows an answer."""


class MachineSender(NamedTuple):
    """Describes this machine as the sender of a probe."""

    container: str
    route: str


def trace_from_machine(cluster: Cluster, destination: str) -> PacketPath:
    """Connect to ADDRESS:PORT of this machine, and return the path of the packets. Raises ClusterError."""
    host, port = split_destination(destination)
    if not port:
        raise click.UsageError(
            "name a container and a destination, as in node-1/web db, or a port, as in localhost:8080"
        )
    target = "127.0.0.1" if host in ("localhost", "::1") else host, int(port)
    config = asyncio.run(_find_host(cluster, target)).config
    lan_address = config.lan_address.partition("/")[0]
    probe = Probe(config.name, UPLINK, parse_ip(lan_address), parse_ip(lan_address), target[1])
    route, unseen_s = f"relay: {destination} leads to {lan_address}:{port}", 0.0
    if (topology := cluster.topology) and (site := topology.site_of(config.name)) != topology.machine_site:
        route += f"; before this, {describe_link(topology.link_between(topology.machine_site, site))}"
        unseen_s = topology.round_trip_s(topology.machine_site, site)
    sender = MachineSender("your machine", route)
    wait_s = ANSWER_WAIT_S + request_allowance_s(cluster.topology)
    capture, _ = asyncio.run(capture_during(cluster, partial(_connect, target, wait_s)))
    path = path_of_probe(capture, sender, probe, 0, "")
    replies = {hop.packet.role for hop in path.steps if (hop.sandbox, hop.point.stage) == (UPLINK, "deliver")}
    if Role.ACCEPTS not in replies:
        is_refused = not replies.isdisjoint((Role.RESETS, Role.REPORTS_ERROR))
        path = path_of_probe(capture, sender, probe, 1, "Connection refused" if is_refused else "no answer")
    return replace(path, unseen_s=unseen_s)


async def _find_host(cluster: Cluster, target: tuple[str, int]) -> NodeEntry:
    for entry in cluster.nodes:
        if entry.why_not_running():
            continue
        async with connect_node(entry.config, CONNECT_S) as client:
            ports = (await client.fetch_status()).open_ports
        if any((port.protocol, port.address, port.number) == ("tcp", *target) for port in ports):
            return entry
    status = suggested_command("status", cluster.name)
    raise ClusterError(f'no host has opened {target[0]}:{target[1]} for TCP: "{status}" lists the open ports')


def _connect(target: tuple[str, int], wait_s: float) -> None:
    with contextlib.suppress(OSError), socket.create_connection(target, wait_s) as connection:
        connection.recv(1)
