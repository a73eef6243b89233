"""Sets a network interface up or down (netdevice(7))."""

import fcntl
import socket
import struct

_GET_FLAGS, _SET_FLAGS, _UP = 0x8913, 0x8914, 1


def set_link_up(interface: str) -> None:
    """Do what `ip link set up` does. Raises OSError."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asked:
        set_link_state(asked, interface, is_up=True)


def set_link_state(asked: socket.socket, interface: str, *, is_up: bool) -> None:
    """Set an interface up or down, in the network namespace of the socket ``asked``. Raises OSError."""
    request = struct.pack("16s24x", interface.encode())
    (flags,) = struct.unpack_from("H", fcntl.ioctl(asked, _GET_FLAGS, request), 16)
    flags = flags | _UP if is_up else flags & ~_UP
    fcntl.ioctl(asked, _SET_FLAGS, struct.pack("16sH22x", interface.encode(), flags))
