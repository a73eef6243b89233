"""Moves a node's VXLAN to the port that its swarm has chosen: `docker swarm init --data-path-port`."""

from dataclasses import dataclass

from ..config import NodeConfig
from ..datapath.switchboard import Switchboard
from ..errors import Unavailable
from ..interfaces import Channel, Underlay
from ..stack.sandbox import Sandbox
from ..stack.sockets import UdpSocket

ADVICE = "free it, or form the swarm with another --data-path-port"


@dataclass(eq=False, repr=False)
class VxlanPortBinding:
    """Manages the UDP port that a node uses for the VXLAN traffic of overlay networks.

    The traffic goes through a port of the real machine. The port is also bound inside the emulated host, so
    that programs there find it in use, as they would on a real Docker host.
    """

    _config: NodeConfig
    _underlay: Underlay
    _board: Switchboard
    _host: Sandbox

    def __post_init__(self) -> None:
        self.chosen = 0
        """The swarm's port; 0 if the node's setting data_port applies."""
        self.address = ""
        """The --data-path-addr of this node."""
        self._held: UdpSocket | None = None
        self._move_to_port(self._config.data_port)

    @property
    def current_udp_port(self) -> int:
        """The UDP port that VXLAN currently uses."""
        return self._board.data_port

    def bind_swarm_port(self, chosen: int = 0, address: str = "") -> None:
        """Bind the UDP port for a swarm's VXLAN traffic (`--data-path-port`).

        If the port is in use, raise Unavailable and keep the current port.
        """
        port = chosen or self._config.data_port
        if port == self._config.cable_port:
            raise Unavailable(
                f"data path port {port}/udp carries the hosts' LAN: choose another --data-path-port"
            )
        if self._held is None or port != self.current_udp_port:
            held = self._host.udp_socket()
            try:
                held.bind("0.0.0.0", port)  # noqa: S104 - inside the emulated host
                self._move_to_port(port)
            except OSError as error:
                held.close()
                raise Unavailable(
                    f"cannot open the data path port {port}/udp ({error.strerror}): {ADVICE}"
                ) from None
            self._replace_socket(held)
        self.chosen, self.address = chosen, address

    def release_swarm_port(self) -> None:
        """Release the swarm's VXLAN port, and return to the port in the node's configuration."""
        self.chosen, self.address = 0, ""
        self._replace_socket(None)
        try:
            self._move_to_port(self._config.data_port)
        except OSError:
            return  # a host without a swarm has no overlays, and bind_swarm_port() reports it

    def _move_to_port(self, port: int) -> None:
        self._underlay.change_udp_port(Channel.DATA, port)
        self._board.data_port = port

    def _replace_socket(self, held: UdpSocket | None) -> None:
        if self._held is not None:
            self._held.close()
        self._held = held
        self._host.tunnel_port = 0 if held is None else self.current_udp_port
