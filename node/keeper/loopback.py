"""Leads the TCP packets of a container's loopback through its node, which can then read and break calls.

    sender --> lo --> packet socket --> node --> raw socket --> lo --> receiver
                 '--> dropped by nftables

Sources: packet(7), raw(7), and the kernel's Documentation/networking/filter.rst.
"""

import contextlib
import ctypes
import socket
import struct

from .networks import NAME_SERVER
from .nftables import NftCommandRunner

DIVERTED, RETURNED = 0x53480001, 0x53480002
"""The marks of a packet on its way to the node, and on its way back."""
BUFFER_BYTES = 4 << 20
"""Frames wait here for the node. The kernel caps it at net.core.rmem_max, and TCP resends what overflows."""
_SO_ATTACH_FILTER = 26
_RULES = f"""
table inet shoal_loopback {{
  chain output {{
    type filter hook output priority 300;
    ip daddr {NAME_SERVER} accept
    ip saddr {NAME_SERVER} accept
    oifname lo meta l4proto tcp meta mark 0 meta mark set {DIVERTED}
  }}
  chain prerouting {{
    type filter hook prerouting priority -400;
    meta mark {DIVERTED} drop
  }}
}}
"""
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
"""Classic BPF, because an ordinary user may not load eBPF: BPF_LD|BPF_ABS, BPF_JMP|BPF_JEQ and BPF_RET."""
_PACKET_TYPE, _MARK = 0xFFFFF004, 0xFFFFF014
"""Offsets that load facts about a packet: SKF_AD_OFF plus SKF_AD_PKTTYPE, and plus SKF_AD_MARK."""
_FILTER = (
    (_LOAD, 0, 0, _PACKET_TYPE),
    (_JUMP_IF_EQUAL, 3, 0, socket.PACKET_OUTGOING),  # a packet socket sees each packet on lo twice
    (_LOAD, 0, 0, _MARK),
    (_JUMP_IF_EQUAL, 0, 1, DIVERTED),
    (_RETURN, 0, 0, 0xFFFFFFFF),
    (_RETURN, 0, 0, 0),
)


def divert_tcp() -> list[int]:
    """Divert the loopback of the current network namespace. Raises OSError.

    Return the socket that receives its frames, and those that send IPv4 and, if the kernel has it, IPv6.
    """
    with contextlib.ExitStack() as opened:
        tap = opened.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, 0))
        program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in _FILTER))
        described = struct.pack("HP", len(_FILTER), ctypes.addressof(program))
        tap.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, described)
        tap.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        tap.bind(("lo", socket.ETH_P_ALL))
        senders = [opened.enter_context(_open_sender(socket.AF_INET))]
        with contextlib.suppress(OSError):  # a kernel without IPv6
            senders.append(opened.enter_context(_open_sender(socket.AF_INET6)))
        NftCommandRunner().run_commands(_RULES)
        return [one.detach() for one in (tap, *senders)]


def _open_sender(family: int) -> socket.socket:
    sender = socket.socket(family, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.IPPROTO_RAW)
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, RETURNED)
    return sender
