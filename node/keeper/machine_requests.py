"""The keeper's requests about the network namespace in which the real machine has its place on the LAN."""

import gc
import os
import signal
import socket
import traceback

from shoal.system.linux import syscalls

from . import machine_loopback
from .messages import ReplySender
from .networks import InterfaceSpec, NetworkNamespaceManager
from .relay import Relay

_NETLINK_NETFILTER = 12
_FIRST_PRIVATE_FD = 3


class MachineRequestHandlers:
    """Handlers for the requests of node/edge/real_machine."""

    def __init__(self, networks: NetworkNamespaceManager, sync_socket: str) -> None:
        self._networks, self._sync_socket = networks, sync_socket

    def start_relay(
        self, reply: ReplySender[tuple[str, int]], name: str, interface: InterfaceSpec, ports: tuple[int, int]
    ) -> None:
        """Create a namespace with one interface, whose connections have these source ports; start a relay.

        Replies with the name and index of the interface's outer end, and with the relay's control socket.
        """
        settings = {
            "ipv4/ip_local_port_range": f"{ports[0]} {ports[1]}",
            "ipv4/tcp_tw_reuse": "1",  # as on a loopback interface, or a load test would use up the ports
        }
        namespace = self._networks.create_without_name_server(name, settings)
        (end,) = self._networks.set_interfaces_and_routes(name, [interface], [])
        nodes_end, relays_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with relays_end:
            if not os.fork():
                _become_relay(relays_end, namespace, self._sync_socket)
        reply.send(end, [nodes_end.detach()])

    def open_netfilter_socket(self, reply: ReplySender[None]) -> None:
        """Reply with a netlink socket for the nftables of the fast path."""
        reply.send(None, [_open_netfilter_socket()])

    def prepare_loopback(self, reply: ReplySender[None], name: str, secret_mac: str) -> None:
        """Install the rules of machine_loopback.py; reply with the namespace and a netfilter socket."""
        if not self._networks.exists(name):
            raise OSError("its containers have ended")
        network = self._networks.by_name[name]
        with self._networks.enter_namespace(network):
            machine_loopback.install(secret_mac, is_final=False)
            netfilter = _open_netfilter_socket()
        reply.send(None, [os.dup(network.namespace), netfilter])

    def divert_loopback_for_good(self, reply: ReplySender[None], name: str, secret_mac: str) -> None:
        """Make those rules final."""
        with self._networks.enter_namespace(self._networks.by_name[name]):
            machine_loopback.install(secret_mac, is_final=True)
        reply.send(None)


def _open_netfilter_socket() -> int:
    return socket.socket(
        socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, _NETLINK_NETFILTER
    ).detach()


def _become_relay(control: socket.socket, namespace: int, sync_socket: str) -> None:
    """Run the relay in a child of the keeper, and exit."""
    try:
        gc.freeze()  # the keeper's objects must never close descriptors that the relay has opened since
        signal.set_wakeup_fd(-1)
        syscalls.setns(namespace, syscalls.CLONE_NEWNET)
        os.closerange(_FIRST_PRIVATE_FD, control.fileno())
        os.closerange(control.fileno() + 1, os.sysconf("SC_OPEN_MAX"))
        Relay(control, sync_socket).serve()
    except BaseException:  # noqa: BLE001 - a child must not go on as a second keeper
        traceback.print_exc()
    finally:
        os._exit(0)
