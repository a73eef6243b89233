"""Gives a host its static routes on the LAN, to subnets behind other hosts: the setting ``lan_routes``."""

from ipaddress import IPv4Interface

from ..config import NodeConfig
from ..model.network import address_family_of, lan_address6
from ..stack.sandbox import Sandbox
from .machine import LAN_INTERFACE


def add_lan_routes(host: Sandbox, config: NodeConfig) -> None:
    """Add the configured static LAN routes to a host.

    Routes via the host itself are skipped, so that all hosts can have the same setting.
    """
    own = IPv4Interface(config.lan_address)
    for subnet, via in config.lan_routes.items():
        if via != str(own.ip):
            host.stack.routes.add(
                subnet, via if address_family_of(subnet) == 4 else lan_address6(via), LAN_INTERFACE
            )
