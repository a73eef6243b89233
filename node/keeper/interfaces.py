"""Configures network interfaces with ip(8) and ioctl(2), and opens packet sockets for their frames."""

import contextlib
import ctypes
import errno
import socket
import struct
import subprocess

IPV4, ARP, IPV6 = 0x0800, 0x0806, 0x86DD
"""Each EtherType gets a packet socket. One for ETH_P_ALL would see frames before the fast path's hook."""

_SOL_PACKET, _VIRTIO_HEADER, _SKIP_QUEUE, _IGNORE_OUTGOING = 263, 15, 20, 23
_FANOUT, _FANOUT_PROGRAM = 18, 22
_BY_PROGRAM, _NEW_GROUP = 6 << 16, 0x2000 << 16
"""PACKET_FANOUT_CBPF and PACKET_FANOUT_FLAG_UNIQUEID. The lower 16 bits are the id of the group."""
_ATTACH_FILTER, _TIMESTAMP = 26, 35
SHORT_BYTES_MAX = 1936
"""IP packets up to this length go to one ring, longer ones to another (veth/packet_ring.py)."""
QUEUE_BYTES = 8 << 20
"""What a packet socket without a ring may hold, if net.core.rmem_max allows it."""
_ANY_BYTES = 0xFFFFFFFF


def open_packet_sockets(node: int) -> list[int]:
    """Open the packet sockets that receive the frames sent by the containers of node number ``node``.

    Returns the file descriptors of seven: one for ARP, a fanout group of three for IPv4, and one for IPv6.
    The first socket of a group gets all its frames, until ``steer_to_rings`` (veth/frame_queue.py).
    """
    sockets = [_open_queue(node, ARP)]
    for protocol in (IPV4, IPV6):
        queue = _open_queue(node, protocol)
        queue.setsockopt(_SOL_PACKET, _FANOUT, _BY_PROGRAM | _NEW_GROUP)
        group = queue.getsockopt(_SOL_PACKET, _FANOUT) & 0xFFFF
        for_rings = [_open_packet_socket(node, protocol) for _ in ("short", "long")]
        for packets in for_rings:
            packets.setsockopt(_SOL_PACKET, _FANOUT, _BY_PROGRAM | group)
        sockets += queue, *for_rings
    return [packets.detach() for packets in sockets]


def _open_queue(node: int, protocol: int) -> socket.socket:
    packets = _open_packet_socket(node, protocol)
    packets.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, QUEUE_BYTES // 2)  # the kernel doubles it
    packets.setsockopt(socket.SOL_SOCKET, _TIMESTAMP, 1)
    return packets


def _open_packet_socket(node: int, protocol: int) -> socket.socket:
    packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(protocol))
    _attach_frame_filter(packets, node)
    packets.setsockopt(_SOL_PACKET, _VIRTIO_HEADER, 1)
    packets.setsockopt(_SOL_PACKET, _IGNORE_OUTGOING, 1)
    # The qdisc of an interface without carrier would accept frames and drop them silently.
    packets.setsockopt(_SOL_PACKET, _SKIP_QUEUE, 1)
    return packets


def _attach_frame_filter(packets: socket.socket, node: int) -> None:
    """Filter a packet socket so that it receives only frames from the containers of one node.

    The filter is classic BPF, which needs no privileges (Linux: networking/filter.rst).
    """
    steps = (
        (0x20, 0, 0, 0xFFFFF014),  # load the mark
        (0x15, 0, 4, 0),  # has it none? The fast path marks the frames that its NAT takes
        (0x20, 0, 0, 0xFFFFF008),  # load the interface index
        (0x74, 0, 0, 16),  # shift it right by 16 bits: the node's number is left
        (0x15, 0, 1, node),  # is it this node's?
        (0x06, 0, 0, _ANY_BYTES),  # then keep the whole frame
        (0x06, 0, 0, 0),
    )
    _attach_filter(packets, steps)


def steer_to_rings(member: socket.socket) -> None:
    """Give the short frames of a fanout group to its second socket, and the long ones to its third.

    A socket moves to the end of its group when it gets a ring, so the long frames' ring must be the newest.
    """
    steps = (
        (0x80, 0, 0, 0),  # load the length, which lacks the Ethernet header here
        (0x25, 1, 0, SHORT_BYTES_MAX),  # is it more than this?
        (0x06, 0, 0, 1),
        (0x06, 0, 0, 2),
    )
    _attach_filter(member, steps, (_SOL_PACKET, _FANOUT_PROGRAM))


def filter_by_mark(opened: socket.socket, mark: int, *, is_wanted: bool) -> None:
    """Make a socket receive only the packets with a firewall mark, or only the others."""
    marked, others = (_ANY_BYTES, 0) if is_wanted else (0, _ANY_BYTES)
    load_and_compare = (0x20, 0, 0, 0xFFFFF014), (0x15, 0, 1, mark)
    _attach_filter(opened, (*load_and_compare, (0x06, 0, 0, marked), (0x06, 0, 0, others)))


def _attach_filter(
    packets: socket.socket,
    steps: tuple[tuple[int, int, int, int], ...],
    option: tuple[int, int] = (socket.SOL_SOCKET, _ATTACH_FILTER),
) -> None:
    memory = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(memory))
    packets.setsockopt(*option, program)


def check_veth_support(prefix: str) -> None:
    """Check that veth pairs can be created on this machine.

    On failure, raises an OSError whose ``filename`` attribute names what is missing: "ip" or "veth".
    """
    try:
        run_ip_batch([f"link add {prefix}p0 type veth peer name {prefix}q0", f"link delete {prefix}p0"])
    except FileNotFoundError as error:
        raise OSError(error.errno, error.strerror, "ip") from None
    except OSError as error:
        raise OSError(errno.EOPNOTSUPP, str(error), "veth") from None


def route_command(verb: str, route: list[str]) -> str:
    destination, gateway, interface = route
    via = f" via {gateway}" if gateway else ""
    return f"route {verb} {destination}{via} dev {interface}"


def run_ip_batch(lines: list[str], *options: str) -> None:
    """Run a batch of ip(8) commands. Raises OSError with ip's error message."""
    text = "\n".join(lines) + "\n"
    command = ["ip", *options, "-batch", "-"]
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    if done.returncode:
        raise OSError(done.stderr.strip())


def write_sysctls(settings: dict[str, str]) -> None:
    for name, value in settings.items():
        with contextlib.suppress(FileNotFoundError), open(f"/proc/sys/net/{name}", "w") as file:
            file.write(value)
