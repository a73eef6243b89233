"""The keeper's main loop: it handles the node's requests one at a time.

Each response carries its request's number. When the node closes the socket, or is killed, the keeper exits,
and all its containers die with it.
"""

import errno
import json
import os
import select
import signal
import socket
import time
from collections.abc import Sequence
from typing import Any

from shoal.system.linux import syscalls

from . import control_groups, files, messages, namespaces
from .disk.requests import DiskRequestHandlers
from .host_requests import HostRequestHandlers
from .layer_requests import LayerRequestHandlers
from .machine_requests import MachineRequestHandlers
from .mounts import MountRequestHandlers
from .networks import NetworkNamespaceManager
from .programs import ContainerProcessManager
from .requests import FileRequestHandlers, NetworkRequestHandlers, ProgramRequestHandlers
from .sync_barrier import SYNC_SOCKET


class Keeper:
    """Reads requests from the node, dispatches them to their handlers, and sends the responses."""

    def __init__(self, connection: socket.socket, node: int, directory: str) -> None:
        self._connection = connection
        self._programs = ContainerProcessManager(lambda message: self._send_message(message, []))
        networks = NetworkNamespaceManager(node)
        self._carriers = networks.carriers
        self._requests = (
            NetworkRequestHandlers(networks),
            HostRequestHandlers(networks, self._programs),
            MachineRequestHandlers(networks, f"{os.path.dirname(directory)}/{SYNC_SOCKET}"),
            FileRequestHandlers(self._programs),
            MountRequestHandlers(self._programs),
            DiskRequestHandlers(self._programs),
            LayerRequestHandlers(self._programs),
            ProgramRequestHandlers(networks, self._programs),
        )

    def _send_message(self, message: dict[str, Any], opened: Sequence[int]) -> None:
        try:
            messages.send(self._connection, message, opened)
        except OSError as error:
            if error.errno != errno.EPIPE:
                raise
        for file in opened:
            os.close(file)

    def serve(self) -> None:
        """Handle requests and signals until the node closes the connection."""
        woken, wake = os.pipe()
        os.set_blocking(woken, False)
        os.set_blocking(wake, False)
        signal.set_wakeup_fd(wake)
        for number in (signal.SIGCHLD, signal.SIGCONT):
            signal.signal(number, lambda *_: None)
        poll = select.poll()
        poll.register(self._connection, select.POLLIN)
        poll.register(woken, select.POLLIN)
        poll.register(self._programs.id_watcher, select.POLLIN)
        poll.register(self._carriers, select.POLLIN)
        has_memory, next_look = "memory" in control_groups.available_controllers(), 0.0
        while True:
            if has_memory and time.monotonic() >= next_look:
                self._programs.reap_exited_children()  # a main program that was killed is reported by its end
                self._programs.report_oom_kills()
                next_look = time.monotonic() + control_groups.OOM_POLL_S
            for ready, _ in poll.poll(control_groups.OOM_POLL_S * 1000 if has_memory else None):
                if ready == woken:
                    if signal.SIGCONT in os.read(woken, 4096):
                        self._programs.resume_after_node_freeze()
                    self._programs.reap_exited_children()
                elif ready == self._programs.id_watcher.fileno():
                    self._programs.id_watcher.answer_calls()
                elif ready == self._carriers.fileno():
                    self._carriers.follow()
                elif not self._handle_next_request():
                    self._programs.shut_down()
                    return

    def _handle_next_request(self) -> bool:
        request, opened = messages.receive(self._connection)
        if request is None:
            return False
        number, verb = request["number"], request["do"]

        def answer(result: dict[str, Any], fds: Sequence[int]) -> None:
            if number:  # 0 marks a notification, which gets no response
                self._send_message({"number": number, **result}, fds)

        try:
            (handler,) = (getattr(part, verb) for part in self._requests if hasattr(part, verb))
            handler(messages.ReplySender(answer, opened), *request["args"], **request["kwargs"])
        except Exception as error:  # noqa: BLE001 - also a bug: it must not end all containers
            answer(messages.error_response(error), [])
        for file in opened:
            os.close(file)
        return True


def main(directory: str, place: str, *, needs_keyring: bool = True) -> None:
    """Run the keeper of the node in ``directory``: enter namespaces, and serve requests from stdin, a socket.

    ``place`` says which namespaces to use. If it is empty, crun has created them already. A JSON object with
    the id maps "uid" and "gid" asks for new ones. A JSON object with the file descriptors "user" and
    "network" asks to join the fast path's namespaces, as node number "node".
    """
    connection = socket.socket(fileno=os.dup(0))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # child processes must not inherit the socket
    os.umask(0o022)
    try:
        node = 0
        if not place:
            namespaces.add_cgroup_namespace()
        elif "node" in (found := json.loads(place)):
            node = found["node"]
            namespaces.join_fast_path_namespaces(found["user"], found["network"])
        else:
            namespaces.create_keeper_namespaces(found)
        namespaces.mount_private_file_systems()
        if needs_keyring:
            syscalls.join_session_keyring()
        files.check_overlayfs(f"{directory}/keeper")
        keeper = Keeper(connection, node, directory)
    except OSError as error:
        failure = {
            "error": error.strerror or str(error),
            "errno": error.errno or 0,
            "step": str(error.filename or ""),
        }
        connection.send(json.dumps(failure).encode())
        os._exit(1)
    connection.send(b"{}")
    keeper.serve()
    os._exit(0)
