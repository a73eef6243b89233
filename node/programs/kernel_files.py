"""Builds the files in /proc and /sys through which stub programs read their network's state.

Each value comes from the emulated stack, so a setting that the stack lacks has no file.
"""

from collections.abc import Iterator

from ..stack.inspect import InterfaceSnapshot, NetworkNamespaceSnapshot
from ..stack.stack import IpStack
from ..stack.tcp.connection import SYN_RETRIES_MAX
from ..stack.tcp.sending import RETRIES_MAX
from ..stack.tcp.table import BACKLOG_MAX
from ..stack.udptable import EPHEMERAL_PORTS
from ..wire.ipv4 import TTL_DEFAULT
from .process import Process

ROOTS = ("/proc/", "/sys/")
FORWARDING = {"net.ipv4.ip_forward": 4, "net.ipv4.conf.all.forwarding": 4, "net.ipv6.conf.all.forwarding": 6}
"""The sysctls that can be changed, each with its IP version."""
_FIXED = {
    "kernel.ostype": "Linux",
    "net.core.somaxconn": BACKLOG_MAX,
    "net.ipv4.icmp_echo_ignore_all": 0,
    "net.ipv4.ip_default_ttl": TTL_DEFAULT,
    "net.ipv4.ip_local_port_range": f"{EPHEMERAL_PORTS[0]}\t{EPHEMERAL_PORTS[-1]}",
    "net.ipv4.ip_unprivileged_port_start": 0,
    "net.ipv4.ping_group_range": "0\t2147483647",
    "net.ipv4.tcp_retries2": RETRIES_MAX,
    "net.ipv4.tcp_syn_retries": SYN_RETRIES_MAX,
}
_ROUTE_LINE_WIDTH = 127
_ROUTE_UP, _ROUTE_GATEWAY, _ROUTE_HOST = 1, 2, 4


def path_of_sysctl(name: str) -> str:
    """Return the file in /proc/sys of a sysctl such as net.ipv4.ip_forward."""
    return f"/proc/sys/{name.replace('.', '/')}"


def sysctl_values(process: Process) -> dict[str, object]:
    """Return the values of all sysctls that a process can read, by name."""
    stack = process.sandbox.stack
    forwarding = {name: int(stack.is_forwarding_enabled(version)) for name, version in FORWARDING.items()}
    return {**_FIXED, **forwarding, "kernel.hostname": process.userland.hostname}


def read_file(process: Process, name: str) -> bytes | None:
    """Read a file in the container, which may be in /proc or /sys; None if it is missing."""
    path = process.path(name)
    if path.startswith(ROOTS) and (value := _kernel_files(process).get(path)) is not None:
        return f"{value}\n".encode()
    content = process.userland.files.read(path)
    if content is None:
        report_unemulated_kernel_file(process, path)
    return content


def list_kernel_directory(process: Process, path: str) -> list[str]:
    """Return the sorted entries of a directory below /proc or /sys; none for any other path."""
    if not path.startswith(ROOTS):
        return []
    below = (file.removeprefix(f"{path}/") for file in _kernel_files(process) if file.startswith(f"{path}/"))
    return sorted({rest.partition("/")[0] for rest in below})


def report_unemulated_kernel_file(process: Process, path: str) -> None:
    """Report a missing file under /proc or /sys as a feature that Shoal does not emulate.

    Such a file might exist on a real Linux system, unless it belongs to an interface that does not exist.
    """
    match path.split("/"):
        case ["", "sys", "class", "net", name, *_] if name not in process.sandbox.stack.interfaces:
            return
        case _ if path.startswith(ROOTS):
            process.userland.report_gap("the kernel", path)


def _kernel_files(process: Process) -> dict[str, object]:
    """Return the content of each file, without its last newline, by path."""
    namespace = process.sandbox.describe_network_namespace()
    files = {path_of_sysctl(name): value for name, value in sysctl_values(process).items()}
    for interface in namespace.interfaces:
        for name, value in _interface_files(interface).items():
            files[f"/sys/class/net/{interface.name}/{name}"] = value
    routes = (line.ljust(_ROUTE_LINE_WIDTH) for line in _route_lines(process.sandbox.stack))
    tables = {"arp": _arp_lines(namespace), "dev": _device_lines(namespace), "route": routes}
    return files | {f"/proc/net/{name}": "\n".join(lines) for name, lines in tables.items()}


def _interface_files(interface: InterfaceSnapshot) -> dict[str, object]:
    files: dict[str, object] = {
        "address": interface.mac,
        "broadcast": interface.broadcast_mac,
        "carrier": int(interface.has_carrier),
        "ifindex": interface.index,
        "iflink": interface.peer_index or interface.index,
        "mtu": interface.mtu,
        "operstate": interface.state.lower(),
    }
    for direction, counter in (("rx", interface.received), ("tx", interface.sent)):
        files[f"statistics/{direction}_bytes"] = counter.bytes
        files[f"statistics/{direction}_dropped"] = counter.dropped
        files[f"statistics/{direction}_packets"] = counter.packets
    return files


def _arp_lines(namespace: NetworkNamespaceSnapshot) -> Iterator[str]:
    yield "IP address       HW type     Flags       HW address            Mask     Device"
    for row in namespace.neighbors:
        if ":" not in row.address:
            flags, mac = ("0x2", row.mac) if row.mac else ("0x0", "00:00:00:00:00:00")
            yield f"{row.address:<16} 0x1         {flags}         {mac}     *        {row.interface}"


def _device_lines(namespace: NetworkNamespaceSnapshot) -> Iterator[str]:
    yield "Inter-|   Receive                                                |  Transmit"
    yield (
        " face |bytes    packets errs drop fifo frame compressed multicast"
        "|bytes    packets errs drop fifo colls carrier compressed"
    )
    for interface in namespace.interfaces:
        received, sent = (
            f"{counter.bytes:7} {counter.packets:7}    0 {counter.dropped:4}    0     0"
            for counter in (interface.received, interface.sent)
        )
        yield f"{interface.name:>6}: {received}          0         0  {sent}       0          0"


def _route_lines(stack: IpStack) -> Iterator[str]:
    yield "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT"
    for row in stack.routes.list_routes():
        if len(row.destination) == 4:
            netmask = (2**32 - 2 ** (32 - row.prefix)).to_bytes(4, "big")
            target, gateway, mask = (
                address[::-1].hex().upper() for address in (row.destination, row.gateway or bytes(4), netmask)
            )
            flags = (
                _ROUTE_UP | (_ROUTE_GATEWAY if row.gateway else 0) | (_ROUTE_HOST if row.prefix == 32 else 0)
            )
            yield f"{row.interface}\t{target}\t{gateway}\t{flags:04X}\t0\t0\t{row.metric}\t{mask}\t0\t0\t0"
