"""Configures network interfaces with ip(8) and ioctl(2), and opens packet sockets for their frames."""

import contextlib
import ctypes
import errno
import socket
import struct
import subprocess

from . import diversion

IPV4, ARP, IPV6 = 0x0800, 0x0806, 0x86DD
"""Each of these EtherTypes gets a packet socket. diversion.py has the reason, and the other frames' way."""

_SOL_PACKET, _AUXILIARY_DATA, _VIRTIO_HEADER, _SKIP_QUEUE, _IGNORE_OUTGOING = 263, 8, 15, 20, 23
_FANOUT, _FANOUT_PROGRAM = 18, 22
_BY_PROGRAM, _NEW_GROUP = 6 << 16, 0x2000 << 16
"""PACKET_FANOUT_CBPF and PACKET_FANOUT_FLAG_UNIQUEID. The lower 16 bits are the id of the group."""
_ATTACH_FILTER, _TIMESTAMP, _RECEIVE_MARK = 26, 35, 75
SHORT_BYTES_MAX = 1936
"""IP packets up to this length go to one ring, longer ones to another (veth/packet_ring.py)."""
QUEUE_BYTES = 8 << 20
"""What a packet socket without a ring may hold, if net.core.rmem_max allows it."""
_ANY_BYTES = 0xFFFFFFFF

type _Step = tuple[int, int, int, int]
"""An instruction of classic BPF, which needs no privileges (Linux: networking/filter.rst).

It has an operation, the steps to skip if a comparison is true and if it is false, and an operand.
"""
_LOAD, _SHIFT_RIGHT, _IF_EQUAL, _RETURN = 0x20, 0x74, 0x15, 0x06
_PROTOCOL, _PACKET_TYPE, _INTERFACE, _MARK, _HAS_TAG = (0xFFFFF000 + at for at in (0, 4, 8, 20, 48))
_KEEP, _IGNORE = (_RETURN, 0, 0, _ANY_BYTES), (_RETURN, 0, 0, 0)


def open_packet_sockets(node: int, *, is_diverting: bool) -> list[int]:
    """Open the packet sockets that receive the frames sent by the containers of node number ``node``.

    Returns the file descriptors of eight: one for ARP, a fanout group of three for IPv4, one for IPv6, and
    a socket for all other frames. The first socket of a group gets all its frames, until ``steer_to_rings``
    (veth/frame_queue.py).

    A kernel that cannot divert frames has no fast path either. There, each socket sees all frames with their
    tags, and its filter picks those of its kind.
    """

    def open_for(protocol: int) -> socket.socket:
        if is_diverting:
            # The fast path marks the frames that its NAT takes.
            return _open_packet_socket(protocol, [*_require(_MARK, 0), *_require_node(_INTERFACE, node)])
        is_of_kind = *_require(_HAS_TAG, 0), *_require(_PROTOCOL, protocol)
        return _open_packet_socket(socket.ETH_P_ALL, [*is_of_kind, *_require_node(_INTERFACE, node)])

    sockets = [_with_queue(open_for(ARP))]
    for protocol in (IPV4, IPV6):
        queue = _with_queue(open_for(protocol))
        queue.setsockopt(_SOL_PACKET, _FANOUT, _BY_PROGRAM | _NEW_GROUP)
        group = queue.getsockopt(_SOL_PACKET, _FANOUT) & 0xFFFF
        for_rings = [open_for(protocol) for _ in ("short", "long")]
        for packets in for_rings:
            packets.setsockopt(_SOL_PACKET, _FANOUT, _BY_PROGRAM | group)
        sockets += queue, *for_rings
    sockets.append(_with_queue(_open_for_diverted(node) if is_diverting else _open_for_others(node)))
    return [packets.detach() for packets in sockets]


def _open_for_diverted(node: int) -> socket.socket:
    # Frames are read as they leave: before they arrive again, a full backlog could lose them uncounted.
    steps = [*_require(_PACKET_TYPE, socket.PACKET_OUTGOING), *_require_node(_MARK, node)]
    packets = _open_packet_socket(0, steps)
    packets.setsockopt(_SOL_PACKET, _IGNORE_OUTGOING, 0)
    with contextlib.suppress(OSError):  # before Linux 5.19, such frames are counted as dropped
        packets.setsockopt(socket.SOL_SOCKET, _RECEIVE_MARK, 1)
    packets.bind((diversion.DEVICE, socket.ETH_P_ALL))
    return packets


def _open_for_others(node: int) -> socket.socket:
    has_own_socket = [
        step for protocol in (IPV4, ARP, IPV6) for step in ((_IF_EQUAL, 0, 1, protocol), _IGNORE)
    ]
    is_tagged = (_LOAD, 0, 0, _HAS_TAG), (_IF_EQUAL, 1, 0, 0), _KEEP
    steps = [*_require_node(_INTERFACE, node), *is_tagged, (_LOAD, 0, 0, _PROTOCOL), *has_own_socket]
    packets = _open_packet_socket(socket.ETH_P_ALL, steps)
    packets.setsockopt(_SOL_PACKET, _AUXILIARY_DATA, 1)  # which has the tag
    return packets


def _with_queue(packets: socket.socket) -> socket.socket:
    packets.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, QUEUE_BYTES // 2)  # the kernel doubles it
    packets.setsockopt(socket.SOL_SOCKET, _TIMESTAMP, 1)
    return packets


def _open_packet_socket(protocol: int, conditions: list[_Step]) -> socket.socket:
    packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(protocol))
    _attach_filter(packets, (*conditions, _KEEP))
    packets.setsockopt(_SOL_PACKET, _VIRTIO_HEADER, 1)
    packets.setsockopt(_SOL_PACKET, _IGNORE_OUTGOING, 1)
    # The qdisc of an interface without carrier would accept frames and drop them silently.
    packets.setsockopt(_SOL_PACKET, _SKIP_QUEUE, 1)
    return packets


def _require(fact: int, value: int) -> tuple[_Step, ...]:
    """Return the steps that ignore a frame unless a fact about it has this value."""
    return (_LOAD, 0, 0, fact), (_IF_EQUAL, 1, 0, value), _IGNORE


def _require_node(index: int, node: int) -> tuple[_Step, ...]:
    """Return the steps that ignore a frame unless the fact ``index`` is an interface of this node."""
    return (_LOAD, 0, 0, index), (_SHIFT_RIGHT, 0, 0, 16), (_IF_EQUAL, 1, 0, node), _IGNORE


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
    marked, others = (_KEEP, _IGNORE) if is_wanted else (_IGNORE, _KEEP)
    _attach_filter(opened, ((_LOAD, 0, 0, _MARK), (_IF_EQUAL, 0, 1, mark), marked, others))


def _attach_filter(
    packets: socket.socket,
    steps: tuple[_Step, ...],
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
