"""Holds the port of the overlays in the network namespace of `--network host`, as Docker does.

Docker's VXLAN devices lie in the namespaces of their networks, but their socket belongs to the host. So `ss`
shows the port, `ip link` shows no device, and a user's own VXLAN devices share the socket.
"""

import os

from .interfaces import run_ip_batch
from .netns_switch import create_netns, inside_netns

DEVICE = "holder"
UNUSED_VNI = 16_777_214
"""No other device at the port can have this VNI. Docker counts up from 4096."""


class VxlanPortHolder:
    """A VXLAN device that carries nothing, in a namespace of its own.

    Its socket lies in the namespace that is current during `hold`.
    """

    def __init__(self) -> None:
        self._port = 0
        self._namespace = create_netns()

    def hold(self, port: int) -> None:
        """Hold this UDP port instead of the previous port, or none if it is 0. Raises OSError."""
        if self._port and self._port != port:
            self._run_beside_device(f"link delete {DEVICE}")
            self._port = 0
        if port and not self._port:
            hidden = f"/proc/{os.getpid()}/fd/{self._namespace}"
            run_ip_batch([f"link add {DEVICE} netns {hidden} type vxlan id {UNUSED_VNI} dstport {port}"])
            self._port = port
        if port:  # also for an old device, which has stayed down if a program had the port
            self._run_beside_device(f"link set {DEVICE} up")

    def _run_beside_device(self, command: str) -> None:
        with inside_netns(self._namespace):
            run_ip_batch([command])

    def close(self) -> None:
        """Let the kernel destroy the device with its namespace."""
        os.close(self._namespace)
