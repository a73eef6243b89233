"""Explains to users why a container cannot reach the internet.

A program itself prints only "bad address" or "Network is unreachable". So one line with the reason is written
to the same console: once for each container, and once for each `docker exec`.
"""

import weakref
from ipaddress import IPv4Address

from ..containers.execs import ContainerExecManager
from ..containers.instances import ContainerInstanceRegistry
from ..dns.outside import looks_like_public_domain, queried_name
from ..interfaces import Telemetry
from ..model.address import format_ipv4
from ..model.output import STDERR, STDOUT
from ..runtime.console import Console
from ..stack.name_sockets import PORT as NAME_SERVER_PORT
from ..wire import ipv4
from ..wire.ipv4 import Packet

SWITCHED_OFF = "this cluster was started with --no-internet"
SIMULATED = "a simulated or graded cluster has no internet"
INTERNAL = "all networks of this container are internal"
MACHINE = "start the cluster with --host-port {0}, and use host.docker.internal:{0}"
LOGGED_NAMES_MAX = 100
"""Further names are not logged, so that a program which invents names cannot flood the log."""


class NoInternetNotifier:
    """Writes a one-line reason to a container's console when its traffic to the outside is refused."""

    def __init__(
        self, instances: ContainerInstanceRegistry, execs: ContainerExecManager, telemetry: Telemetry
    ) -> None:
        self._instances, self._execs, self._telemetry = instances, execs, telemetry
        self.reason = SIMULATED
        """Why the host has no internet."""
        self._notified: weakref.WeakSet[Console] = weakref.WeakSet()
        self._logged_names: set[str] = set()

    def report_refused_dns_lookup(self, container: str, name: str, is_internal: bool) -> None:
        """Tell a container's user why a DNS lookup failed, if the name looks like an internet domain."""
        if looks_like_public_domain(name):
            self._write_notice_once(container, name, INTERNAL if is_internal else self.reason)
            if not is_internal:
                self._log_lookup(name)

    def report_refused_packet(self, packet: Packet) -> None:
        """Explain on the sending container's console why a packet to the internet was refused.

        A DNS query is reported only if its name looks like an internet domain.
        """
        target = format_ipv4(packet.destination)
        is_question = (packet.protocol, int.from_bytes(packet.payload[2:4], "big")) == (
            ipv4.PROTOCOL_UDP,
            NAME_SERVER_PORT,
        )
        if is_question:
            if not looks_like_public_domain(target := queried_name(packet.payload[8:])):
                return
            self._log_lookup(target)
        self._notify_sender(packet.source, target, self.reason)

    def report_machine_access_refused(self, source: bytes, destination: bytes, port: int) -> None:
        """Explain on a container's console why its connection to the real machine was refused.

        Nothing is written for a link-local destination, because the user has no way to allow it.
        """
        if not (address := IPv4Address(destination)).is_link_local:
            self._notify_sender(source, f"{address}:{port}", MACHINE.format(port))

    def _log_lookup(self, name: str) -> None:
        """Log a name that a container has asked for in vain, so that a grader knows what it has lacked."""
        if name not in self._logged_names and len(self._logged_names) < LOGGED_NAMES_MAX:
            self._logged_names.add(name)
            self._telemetry.emit("internet.missed", name=name)

    def _notify_sender(self, address: bytes, target: str, reason: str) -> None:
        source = f"{format_ipv4(address)}/"
        for identity, instance in self._instances.by_id.items():
            attachments = instance.running_sandbox.attachments.values() if instance.running_sandbox else ()
            if any(attachment.endpoint.address.startswith(source) for attachment in attachments):
                self._write_notice_once(identity, target, reason)

    def _write_notice_once(self, identity: str, target: str, reason: str) -> None:
        container, instance = self._instances.find_record_and_instance(identity)
        line = f"shoal: {target} is out of reach: {reason}".encode()
        for console, is_terminal in self._execs.consoles_of_running_execs(identity) or [
            (instance.console, container.spec.tty)
        ]:
            if console not in self._notified:
                self._notified.add(console)
                console.write(STDOUT if is_terminal else STDERR, line + (b"\r\n" if is_terminal else b"\n"))
