"""Changes the addresses and the MTU of a container's interfaces, for ip and ifconfig."""

import errno
from collections.abc import Sequence

from ..stack.errors import os_error
from ..stack.interface import LOOPBACK, Interface, InterfaceAddress
from ..wire import ipv6
from .options import UnsupportedUsage, WrongUsage, whole
from .process import Process
from .routes import INCOMPLETE, check_may_configure_network, expand_abbreviated_keyword, parse_prefix

MTU_MIN_BYTES = 576


def change_address(process: Process, action: str, words: Sequence[str], version: int) -> None:
    """Run `ip address { add | delete } PREFIX dev INTERFACE`. Raises OSError, UnsupportedUsage."""
    check_may_configure_network(process, f"address {action}")
    match words:
        case [prefix, "dev", name] | ["dev", name, prefix]:
            address, interface = parse_prefix(prefix, version), _find_interface(process, name)
        case [] | [_]:
            raise WrongUsage('need "dev IFACE"')
        case _:
            raise UnsupportedUsage(f"address {action} {' '.join(words)}")
    if name == LOOPBACK:
        raise UnsupportedUsage(f"address {action} for lo")
    if action == "add":
        interface.add_address(str(address))
    elif InterfaceAddress(address.packed, address.network.prefixlen) in interface.addresses:
        interface.remove_address(str(address))
    elif "/" in prefix:
        raise os_error(errno.EADDRNOTAVAIL)
    else:
        raise UnsupportedUsage("address delete without the length of the prefix")


def run_ip_link_set(process: Process, words: Sequence[str]) -> None:
    """Run `ip link set [dev] INTERFACE [up] [mtu BYTES]`. Raises OSError, UnsupportedUsage."""
    check_may_configure_network(process, "link set")
    names, mtu, rest = list[str](), "", iter(words)
    for word in rest:
        if word == "mtu":
            if not (mtu := next(rest, "")):
                raise WrongUsage(INCOMPLETE)
        elif not expand_abbreviated_keyword(word, ("up", "dev")):  # an interface is always up
            names.append(word)
    if len(names) != 1:
        raise UnsupportedUsage(f"link set {' '.join(words)}")
    interface = _find_interface(process, names[0])
    if mtu:
        lower_mtu(interface, mtu)


def lower_mtu(interface: Interface, text: str) -> None:
    """Lower an interface's MTU to the number of bytes in ``text``.

    Raises UnsupportedUsage if that is above the current MTU, or below the minimum that IP requires.
    """
    mtu = whole(text, interface.mtu, "mtu")
    if mtu < (ipv6.MTU_MIN_BYTES if interface.link_local else MTU_MIN_BYTES):
        raise UnsupportedUsage(f"mtu {text}")
    interface.mtu = mtu


def _find_interface(process: Process, name: str) -> Interface:
    if (interface := process.sandbox.stack.interfaces.get(name)) is None:
        raise WrongUsage(f"can't find device '{name}'")
    return interface
