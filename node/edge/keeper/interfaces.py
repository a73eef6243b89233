"""Configures network interfaces with ip(8) and ioctl(2), and opens packet sockets for their frames."""

from __future__ import annotations

import array
import contextlib
import ctypes
import errno
import fcntl
import socket
import struct
import subprocess

IPV4, ARP = 0x0800, 0x0806
"""Each EtherType gets a packet socket. One for ETH_P_ALL would see frames before the fast path's hook."""

_SOL_PACKET, _VIRTIO_HEADER, _SKIP_QUEUE, _IGNORE_OUTGOING = 263, 15, 20, 23
_ATTACH_FILTER = 26
_FRAMES_OF_NODE = (
    (0x20, 0, 0, 0xFFFFF008),  # load the interface index
    (0x74, 0, 0, 16),  # shift it right by 16 bits: the node's number is left
    (0x15, 0, 1, None),  # is it this node's?
    (0x06, 0, 0, 0xFFFFFFFF),  # then keep the whole frame
    (0x06, 0, 0, 0),
)
"""A classic BPF program, which needs no privileges (Linux: networking/filter.rst)."""
_GET_FLAGS, _SET_FLAGS, _UP = 0x8913, 0x8914, 1
_ETHTOOL, _SET_CHECKSUMS, _SET_SEGMENTATION = 0x8946, 0x17, 0x1F


def open_packet_sockets(node: int) -> list[int]:
    """Open the packet sockets for the outer veth ends of a node: one for IPv4 and one for ARP."""
    found = []
    for protocol in (IPV4, ARP):
        kind = socket.SOCK_RAW | socket.SOCK_NONBLOCK
        packets = socket.socket(socket.AF_PACKET, kind, socket.htons(protocol))
        _receive_only(packets, node)
        packets.setsockopt(_SOL_PACKET, _VIRTIO_HEADER, 1)
        packets.setsockopt(_SOL_PACKET, _IGNORE_OUTGOING, 1)
        # The qdisc of an interface without carrier would accept frames and drop them silently.
        packets.setsockopt(_SOL_PACKET, _SKIP_QUEUE, 1)
        found.append(packets.detach())
    return found


def _receive_only(packets: socket.socket, node: int) -> None:
    """Attach a filter so that a packet socket receives only from one node's interfaces."""
    code = b"".join(struct.pack("=HBBI", a, b, c, node if k is None else k) for a, b, c, k in _FRAMES_OF_NODE)
    memory = ctypes.create_string_buffer(code)
    program = struct.pack("HP", len(_FRAMES_OF_NODE), ctypes.addressof(memory))
    packets.setsockopt(socket.SOL_SOCKET, _ATTACH_FILTER, program)


def try_out(prefix: str) -> None:
    """Check that veth pairs can be created. Raises OSError with "ip" or "veth" as its filename."""
    try:
        ip([f"link add {prefix}p0 type veth peer name {prefix}q0", f"link delete {prefix}p0"])
    except FileNotFoundError as error:
        raise OSError(error.errno, error.strerror, "ip") from None
    except OSError as error:
        raise OSError(errno.EOPNOTSUPP, str(error), "veth") from None


def route_command(verb: str, route: list[str]) -> str:
    destination, gateway, interface = route
    via = f" via {gateway}" if gateway else ""
    return f"route {verb} {destination}{via} dev {interface}"


def ip(lines: list[str], *options: str) -> None:
    """Run a batch of ip(8) commands. Raises OSError with ip's error message."""
    text = "\n".join(lines) + "\n"
    command = ["ip", *options, "-batch", "-"]
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    if done.returncode:
        raise OSError(done.stderr.strip())


def apply_settings(settings: dict[str, str]) -> None:
    for name, value in settings.items():
        with contextlib.suppress(FileNotFoundError), open(f"/proc/sys/net/{name}", "w") as file:
            file.write(value)


def set_up(interface: str) -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asked:
        request = struct.pack("16s24x", interface.encode())
        (flags,) = struct.unpack_from("H", fcntl.ioctl(asked, _GET_FLAGS, request), 16)
        fcntl.ioctl(asked, _SET_FLAGS, struct.pack("16sH22x", interface.encode(), flags | _UP))


def set_offload(interface: str, *, enabled: bool) -> None:
    """Turn an interface's checksum and TCP segmentation offloads on or off, as ethtool does."""
    settings = (_SET_CHECKSUMS, _SET_SEGMENTATION)  # the second needs the first
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asked:
        for setting in settings if enabled else reversed(settings):
            command = array.array("I", (setting, enabled))
            request = struct.pack("16sP16x", interface.encode(), command.buffer_info()[0])
            fcntl.ioctl(asked, _ETHTOOL, request)
