"""Tells whether this machine is connected to the network of one of its addresses (netdevice(7))."""

import fcntl
import socket
import struct

_SIOCGIFFLAGS, _SIOCGIFADDR = 0x8913, 0x8915
_IFF_RUNNING = 0x40
_NAME, _FLAGS, _ADDRESS = struct.Struct("16s24x"), struct.Struct("16xH"), struct.Struct("20x4s")
"""The parts of a struct ifreq."""


class CarrierProbe:
    """Watches the interface with a primary IPv4 address. Docker renames it when it connects it again."""

    def __init__(self, address: str) -> None:
        self._address, self._interface = address, ""

    def has_carrier(self) -> bool:
        """Return whether an interface with the address exists, is up, and has a carrier."""
        try:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
                if _running_address(probe, self._interface) != self._address:
                    interfaces = {_running_address(probe, name): name for _, name in socket.if_nameindex()}
                    self._interface = interfaces.get(self._address, "")
        except OSError:  # out of descriptors, so nothing is known
            return False
        return bool(self._interface)


def _running_address(probe: socket.socket, interface: str) -> str:
    request = _NAME.pack(interface.encode())
    try:
        (flags,) = _FLAGS.unpack_from(fcntl.ioctl(probe, _SIOCGIFFLAGS, request))
        (address,) = _ADDRESS.unpack_from(fcntl.ioctl(probe, _SIOCGIFADDR, request))
    except OSError:  # it has no address, or has just gone
        return ""
    return socket.inet_ntoa(address) if flags & _IFF_RUNNING else ""
