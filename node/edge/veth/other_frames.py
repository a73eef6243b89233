"""Exchanges the frames of containers that are tagged, or are neither IP nor ARP (node/keeper/diversion.py).

They never get a ring, whose slots have no room for the mark that names a frame's interface.
"""

import errno
import socket
import struct
from collections.abc import Callable

from ...keeper import diversion
from ...wire import vlan
from .frame_queue import Ancillary, FrameQueue
from .virtio import NOTHING_LEFT, shift_offsets

_MARK = struct.Struct("=I")
_TAG = struct.Struct("=I12xHH")
"""Of a struct tpacket_auxdata: tp_status, tp_vlan_tci and tp_vlan_tpid."""
_HAS_TAG = 0x10
UNKNOWN_SENDER = -1
"""Stands for the index of the interface, where Linux is older than 5.19."""


class OtherFrames(FrameQueue):
    """The packet socket for these frames."""

    def __init__(self, packets: socket.socket, numbers: dict[str, int], lost: Callable[[int], None]) -> None:
        super().__init__(packets, numbers, lost)
        self._is_diverted = packets.getsockname()[0] == diversion.DEVICE

    def _complete(
        self, interface: str, virtio_header: bytes, frame: bytes, ancillary: Ancillary
    ) -> tuple[int, bytes, bytes]:
        if len(ancillary) < 2:  # this kernel tells no marks
            return UNKNOWN_SENDER, virtio_header, frame
        facts = ancillary[1][2]
        if self._is_diverted:
            return _MARK.unpack(facts)[0], virtio_header, frame
        status, control, kind = _TAG.unpack(facts)
        if status & _HAS_TAG:
            frame = vlan.insert(frame, struct.pack("!HH", kind, control))
            virtio_header = shift_offsets(virtio_header, vlan.TAG_BYTES)
        return self._numbers.get(interface, 0), virtio_header, frame

    def send_tagged(self, sender: socket.socket, interface: str, frame: bytes) -> None:
        """Send a tagged frame that needs no offloads through an outer veth end. Raises OSError.

        ``sender`` is another packet socket: this one would not get the frame back from a container's bridge,
        because Linux shows no socket the outgoing frames that it has sent itself.
        """
        try:
            sender.sendmsg((NOTHING_LEFT, frame), (), 0, (interface, 0))
        except OSError as error:
            if error.errno != errno.EMSGSIZE or not self._is_diverted:
                raise
            mark = _MARK.pack(diversion.RETURNING | self._numbers.get(interface, 0))
            ancillary = [(socket.SOL_SOCKET, socket.SO_MARK, mark)]
            sender.sendmsg((NOTHING_LEFT, frame), ancillary, 0, (diversion.DEVICE, 0))
