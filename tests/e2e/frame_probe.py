"""Sends and receives raw Ethernet frames. Each line of input has the name and the arguments of a function."""

import json
import select
import socket
import struct
import sys

MARK = b"generated frame "
"""Frames without it are the kernel's own."""
SOL_PACKET, AUXILIARY_DATA, IGNORE_OUTGOING, HAS_TAG = 263, 8, 23, 0x10
sockets = {}


def listen(mac):
    """Open the interface with this MAC address, which names it in further calls."""
    for _, name in socket.if_nameindex():
        packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        for option in (AUXILIARY_DATA, IGNORE_OUTGOING):
            packets.setsockopt(SOL_PACKET, option, 1)
        packets.bind((name, 3))
        if packets.getsockname()[4].hex(":") == mac:
            sockets[mac] = packets
            return
        packets.close()
    raise LookupError(f"no interface has {mac}")


def send(mac, frame):
    sockets[mac].send(bytes.fromhex(frame))


def receive(mac, wait_s):
    """Return the frames that have arrived, as they were on the wire. Wait so long for the first."""
    frames = []
    while select.select([sockets[mac]], [], [], 0 if frames else wait_s)[0]:
        frame, ((_, _, facts),), _, _ = sockets[mac].recvmsg(70_000, 100)
        status, control, kind = struct.unpack("=I12xHH", facts)
        if status & HAS_TAG:
            frame = frame[:12] + struct.pack("!HH", kind, control) + frame[12:]
        if MARK in frame:
            frames.append(frame.hex())
    return frames


if __name__ == "__main__":
    for line in sys.stdin:
        function, *arguments = json.loads(line)
        print(json.dumps(globals()[function](*arguments)), flush=True)
