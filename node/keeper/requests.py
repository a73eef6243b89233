"""The keeper's request handlers, one method for each request. Arguments and results travel as JSON."""

import contextlib
import json
import os
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from shoal.system.linux import syscalls

from . import archives, clocks, control_groups, files, loopback, neighbors, socket_owners
from .archives import Change, ContainerRootfsSpec
from .crun_state import copy_state_for_terminal
from .files import PLACE
from .machine_folders import MachineFolders
from .messages import ReplySender
from .mirrors import NetworkDeviceSpec
from .networks import InterfaceSpec, NetworkNamespaceManager
from .process_details import read_container_processes
from .programs import (
    ContainerProcessManager,
    docker_top_rows,
    has_signal_handler,
    kill_leftover_processes,
    open_pidfds,
)
from .written_files import list_written_files


class NetworkRequestHandlers:
    """Handlers for requests about the network namespaces of containers."""

    def __init__(self, networks: NetworkNamespaceManager) -> None:
        self._networks = networks

    def open_packet_sockets(self, reply: ReplySender[None]) -> None:
        """Open the packet sockets that receive the containers' frames, and pass the sockets to the node."""
        reply.send(None, self._networks.open_packet_sockets())

    def configure_network(
        self,
        reply: ReplySender[list[tuple[str, int]]],
        name: str,
        interfaces: list[InterfaceSpec],
        routes: list[list[str]],
    ) -> None:
        """Set the interfaces and routes of a container's network namespace, creating it if necessary.

        Replies with the name and index of the outer end of each new veth pair, in order. For a new namespace,
        the reply also carries a UDP and a TCP socket for its DNS server.
        """
        sockets = [] if self._networks.exists(name) else self._networks.create(name)
        try:
            ends = self._networks.set_interfaces_and_routes(name, interfaces, routes)
        except OSError:
            for fd in sockets:
                os.close(fd)
            raise
        reply.send(ends, sockets)

    def end_direct_traffic(self, reply: ReplySender[None]) -> None:
        """Remove the fast path's nftables rules after its process has died.

        All frames then go through the switchboard again.
        """
        self._networks.flush_fast_path_rules()
        reply.send(None)

    def set_sysctl(self, reply: ReplySender[None], name: str, path: str, value: str) -> None:
        """Write ``value`` to the sysctl file ``path`` inside the network namespace ``name``."""
        self._networks.set_sysctl(name, path, value)
        reply.send(None)

    def exempt_neighbors(self, reply: ReplySender[None], names: list[str]) -> None:
        """Take the ARP entries of these network namespaces out of the machine's limit."""
        for name in filter(self._networks.exists, names):
            with self._networks.enter_namespace(self._networks.by_name[name]):
                neighbors.exempt_neighbors()
        reply.send(None)

    def mirror(self, reply: ReplySender[None], name: str, devices: list[NetworkDeviceSpec]) -> None:
        """Make an emulated host's bridges, veths and VLANs visible to containers with `--network host`.

        This creates placeholder devices in those containers' network namespace, ``name``.
        """
        self._networks.mirror_host_devices(name, devices)
        reply.send(None)

    def open_sockets(
        self, reply: ReplySender[None], name: str, kind: int, family: int, protocol: int, count: int
    ) -> None:
        """Reply with new sockets in the container's network namespace."""
        reply.send(None, self._networks.open_sockets(name, kind, family, protocol, count))

    def listening(self, reply: ReplySender[list[tuple[str, str, int]]], name: str) -> None:
        """Reply with the protocol, address and port of each listening socket in a network namespace."""
        reply.send(self._networks.listening_sockets(name))

    def divert_loopback(self, reply: ReplySender[None], name: str) -> None:
        """Hold back the TCP packets of a namespace's loopback; reply with the sockets that pass them on."""
        with self._networks.enter_namespace(self._networks.by_name[name]):
            reply.send(None, loopback.divert_tcp())

    def find_socket_owners(
        self,
        reply: ReplySender[tuple[bool, bool]],
        name: str,
        roots: list[int],
        caller_port: int,
        callee: tuple[str, int],
    ) -> None:
        """Reply with the result of socket_owners.find_owners for a new connection in a namespace."""
        with self._networks.enter_namespace(self._networks.by_name[name]):
            reply.send(socket_owners.find_owners(roots, caller_port, *callee))

    def remove_network(self, reply: ReplySender[None], name: str) -> None:
        """Release a network namespace."""
        self._networks.release_namespace(name)
        reply.send(None)


class FileRequestHandlers:
    """Handlers for requests about the files of containers and volumes."""

    def __init__(self, programs: ContainerProcessManager) -> None:
        self._programs = programs

    def mount_root(
        self,
        reply: ReplySender[dict[str, str]],
        directory: str,
        layers: list[str],
        machine: MachineFolders,
        is_durable: bool = False,
    ) -> None:
        """Mount a container's root file system; reply with its passwd and group files."""
        reply.send(files.mount_container_rootfs(directory, layers, machine, is_durable=is_durable))

    def read_users(self, reply: ReplySender[dict[str, str]], directory: str) -> None:
        """Reply with the container's current passwd and group files."""
        reply.send(files.read_passwd_and_group(directory))

    def measure(self, reply: ReplySender[int], directory: str) -> None:
        """Reply with the total size of the files in a directory tree, in bytes."""
        self._programs.run_in_child(lambda: files.directory_size_bytes(directory), reply)

    def write_private(self, reply: ReplySender[None], name: str, private: list[dict[str, Any]]) -> None:
        """Write a container's Docker secrets and configs to the keeper's tmpfs, ready to be mounted."""
        files.write_secrets(name, private)
        reply.send(None)

    def delete(self, reply: ReplySender[None], directory: str) -> None:
        """Delete a directory tree, whose files may be owned by containers' users."""
        gone = f"{directory}.{time.monotonic_ns()}"  # frees the name at once for a new volume
        with contextlib.suppress(FileNotFoundError):
            os.rename(directory, gone)
        command = ["rm", "-rf", "--", gone]  # shutil.rmtree goes only 1,000 levels deep
        self._programs.run_in_child(lambda: os.execvp("rm", command), reply)  # noqa: S606 - there is no shell

    def describe(
        self,
        reply: ReplySender[tuple[str, int, int, float, str] | None],
        path: str,
        root: ContainerRootfsSpec,
    ) -> None:
        """Reply with the metadata (lstat) of a path in a container, or with None if it does not exist."""

        def work() -> tuple[str, int, int, float, str] | None:
            archives.enter_container_root(**root)
            return archives.stat_path(path)

        self._programs.run_in_child(work, reply)

    def archive(
        self,
        reply: ReplySender[None],
        path: str,
        packs: bool,
        root: ContainerRootfsSpec,
        user: str = "",
        since_s: float = 0.0,
    ) -> None:
        """Copy files out of or into a container, as a tar stream on the pipe that came with the request.

        If ``packs`` is true, ``path`` is written to the pipe. Otherwise the stream is extracted into
        ``path``.
        """

        def work() -> None:
            if not packs:
                archives.wait_for_other_writers(root)
            archives.enter_container_root(**root)
            with os.fdopen(reply.received_fds[0], "wb" if packs else "rb") as pipe:
                if packs:
                    archives.pack(path, pipe, since_s)
                else:
                    archives.unpack(path, pipe, user)

        self._programs.run_in_child(work, reply)

    def written_files(
        self,
        reply: ReplySender[dict[str, dict[str, float]]],
        changed: list[str],
        mounts: list[str],
        since_s: float,
        root: ContainerRootfsSpec,
    ) -> None:
        """Reply with the ages of the files among ``changed``, and of those that have changed in mounts."""

        def work() -> dict[str, dict[str, float]]:
            archives.enter_container_root(**root)
            return list_written_files(changed, mounts, since_s)

        self._programs.run_in_child(work, reply)

    def differences(
        self, reply: ReplySender[dict[str, Change]], upper: str, layers: list[str], machine: MachineFolders
    ) -> None:
        """Reply with the paths that a container has added, changed or deleted."""
        self._programs.run_in_child(lambda: archives.list_changed_paths(upper, layers, machine), reply)


class ProgramRequestHandlers:
    """Handlers for requests about the processes of containers."""

    def __init__(self, networks: NetworkNamespaceManager, programs: ContainerProcessManager) -> None:
        self._networks = networks
        self._programs = programs

    def run(
        self,
        reply: ReplySender[int],
        name: str,
        terminal: bool,
        bundle: str,
        network: str,
        only_ids: list[int],
    ) -> None:
        """Start a container with crun, in the network namespace ``network``, and reply with its main PID.

        ``bundle`` is the directory that has the container's config.json. Without subordinate ids,
        ``only_ids`` are the uids and gids that it has.
        """
        parts = f"{PLACE}/{name}.part"
        files.complete_oci_config(f"{bundle}/config.json", self._networks.namespace_proc_path(network), parts)

        def on_started(message: dict[str, Any], fds: Sequence[int]) -> None:
            files.unmount_staged_sources(
                parts
            )  # else each later container would begin with a copy of these mounts
            reply.transmit(message, fds)

        command = ["run", "--no-new-keyring", "--bundle", bundle, name]
        self._programs.start(
            name,
            command,
            reply.received_fds,
            ReplySender(on_started, []),
            terminal=terminal,
            only_ids=only_ids,
        )

    def exec(self, reply: ReplySender[int], name: str, terminal: bool, container: str) -> None:
        """Start another process in a running container, for `docker exec`, and reply with its PID.

        The first file descriptor that came with the request holds the OCI process spec.
        """
        described, *streams = reply.received_fds
        command = ["exec", "--process", f"/proc/self/fd/{described}", container]
        if terminal:
            user = json.loads(Path(f"/proc/self/fd/{described}").read_bytes())["user"]
            copy_state_for_terminal(container, name, user["uid"])
        self._programs.start(name, command, streams, reply, described, terminal=terminal)

    def kill(self, reply: ReplySender[None], pid: int, signal: int) -> None:
        """Send a signal to a program."""
        self._programs.send_signal(pid, signal)
        reply.send(None)

    def limit(self, reply: ReplySender[None], name: str, resources: dict[str, Any]) -> None:
        """Change a running container's resource limits, such as memory and CPU."""
        self._programs.update_resource_limits(name, resources, reply)

    def pause(self, reply: ReplySender[None], pid: int) -> None:
        """Freeze all processes of a container."""
        self._programs.pause_container(pid)
        reply.send(None)

    def resume(self, reply: ReplySender[None], pid: int) -> None:
        """Resume all processes of a paused container."""
        self._programs.resume_container(pid)
        reply.send(None)

    def set_clock(self, reply: ReplySender[int], pid: int, rate: float, ahead_s: float) -> None:
        """Set the speed and the offset of a container's clock, for a clock fault.

        Replies with how often the container has used its clock since the last such request, or 0 if it has
        exited.
        """
        try:
            reply.send(clocks.set_clock(pid, rate, ahead_s))
        except ProcessLookupError:
            reply.send(0)

    def handles_signal(self, reply: ReplySender[bool], pid: int, signal: int) -> None:
        """Reply whether a container's main program has installed a handler for a signal.

        This matters because a program that is PID 1 ignores signals for which it has no handler.
        """
        reply.send(has_signal_handler(pid, signal))

    def controllers(self, reply: ReplySender[list[str]]) -> None:
        """Reply with the cgroup controllers that are available to containers."""
        reply.send(control_groups.available_controllers())

    def clean_up(self, reply: ReplySender[None], name: str, directory: str) -> None:
        """Clean up after a container has exited: leftover processes, mounts, secrets and crun's state."""
        kill_leftover_processes(f"{directory}/root")
        syscalls.unmount_if_mounted(f"{directory}/root")
        files.unmount_staged_sources(f"{PLACE}/{name}.part")
        files.remove_secrets(name)
        self._programs.remove_container_state(name)
        reply.send(None)

    def processes(self, reply: ReplySender[list[dict[str, Any]]], pid: int) -> None:
        """List the processes of a container."""
        reply.send(docker_top_rows(pid))

    def process_details(self, reply: ReplySender[dict[str, Any]], pid: int) -> None:
        """Reply with what the processes of a container have open."""
        reply.send(read_container_processes(pid))

    def open_pidfds(self, reply: ReplySender[list[int]], pids: list[int]) -> None:
        """Reply with those of the PIDs whose processes exist, and with a pidfd for each."""
        opened = open_pidfds(pids)
        reply.send([*opened], [*opened.values()])
