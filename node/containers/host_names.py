"""Decides which upstream DNS servers a host has, and which containers may use them."""

from collections.abc import Callable
from dataclasses import dataclass

from ..dns import files
from ..dns.outside import MACHINE_NAMES
from ..networks.running_sandbox import RunningSandbox


@dataclass(frozen=True, slots=True)
class HostDnsSettings:
    """A host's upstream DNS settings. The defaults describe a host with no outside connectivity."""

    gateway: str = ""
    """The address of the LAN's gateway, which is a name server, too; "" if there is none."""
    has_internet: bool = False
    has_host_ports: bool = False
    refused: Callable[[str, str, bool], None] = lambda container, name, is_internal: None

    @property
    def resolver_file(self) -> str:
        """The host's /etc/resolv.conf."""
        return f"nameserver {self.gateway}\n" if self.gateway else ""

    def upstream_servers_for(self, running: RunningSandbox, name: str) -> tuple[str, ...]:
        """Return the upstream DNS servers to ask for a name that is unknown in a container's networks.

        A container with only `--internal` networks gets no servers, because a query could exfiltrate data
        (CVE-2024-29018).
        """
        is_internal = all(attachment.network.internal for attachment in running.attachments.values())
        if self.gateway and not is_internal and (self.has_internet or name.lower() in MACHINE_NAMES):
            return (self.gateway,)
        if name.rpartition(".")[2] not in running.attachments:
            self.refused(running.container, name, is_internal)
        return ()

    def parse_add_host_option(self, text: str, host_gateway: str) -> tuple[str, str]:
        """Parse an `--add-host NAME:ADDRESS` value into a hostname and an IP address.

        If ADDRESS is the keyword `host-gateway`, the address in ``host_gateway`` is used. The exception is a
        name for the real machine, such as host.docker.internal: if the user has given containers access to
        ports of the real machine, it gets the address of the LAN's gateway, which forwards those ports.
        """
        means_machine = self.has_host_ports and text.partition(":")[0] in MACHINE_NAMES
        return files.parse_extra_host(text, self.gateway if means_machine else host_gateway)
