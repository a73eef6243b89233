"""What a node can ask for. Every method is a request; its parameters are the message's fields."""

from __future__ import annotations

import contextlib
import os
import time
from typing import Any

from shoal.linux import syscalls

from . import archives, control_groups, files
from .files import PLACE
from .interfaces import open_packet_sockets
from .networks import Networks
from .programs import Answer, Programs, described, end_left, handles, members


class NetworkRequests:
    """Requests about the networks of containers."""

    def __init__(self, networks: Networks) -> None:
        self._networks = networks

    def open_packet_sockets(self, answer: Answer, _: list[int]) -> None:
        """Answers with two sockets that hear all interfaces."""
        answer({}, open_packet_sockets(self._networks.node))

    def configure_network(self, answer: Answer, _: list[int], name: str, **wanted: Any) -> None:
        """Answers with the name and number of each new interface's outer end, in their order.

        If the network is new, a UDP and a TCP socket for its name server come with the answer.
        """
        sockets = [] if self._networks.exists(name) else self._networks.create(name)
        try:
            ends = self._networks.configure(name, **wanted)
        except OSError:
            for each in sockets:
                os.close(each)
            raise
        answer({"ends": ends}, sockets)

    def leave_to_hardware(
        self, answer: Answer, _: list[int], name: str, interface: str, is_much: bool
    ) -> None:
        """Let an interface of a container send up to 64 KB as one frame, or frames as on a wire."""
        self._networks.leave_to_hardware(name, interface, is_much=is_much)
        answer({}, [])

    def end_direct_traffic(self, answer: Answer, _: list[int]) -> None:
        """Lead all frames of the cluster to the packet sockets: the fabric has ended, and cannot do it."""
        self._networks.end_direct_traffic()
        answer({}, [])

    def open_socket(self, answer: Answer, _: list[int], name: str, kind: int) -> None:
        """Answers with a socket of the container."""
        answer({}, [self._networks.open_socket(name, kind)])

    def listening(self, answer: Answer, _: list[int], name: str) -> None:
        """Answers with protocol, address and number of each port that programs serve."""
        answer({"ports": self._networks.listening(name)}, [])

    def remove_network(self, answer: Answer, _: list[int], name: str) -> None:
        """Let go of a network."""
        self._networks.remove(name)
        answer({}, [])


class FileRequests:
    """Requests about the files of containers and volumes."""

    def __init__(self, programs: Programs) -> None:
        self._programs = programs

    def mount_root(self, answer: Answer, _: list[int], directory: str, layers: list[str]) -> None:
        """Answers with the files that say which users the container has."""
        answer(files.mount_root(directory, layers), [])

    def read_users(self, answer: Answer, _: list[int], directory: str) -> None:
        """Answers with the files that say which users the container has now."""
        answer(files.read_users(directory), [])

    def measure(self, answer: Answer, _: list[int], directory: str) -> None:
        """Answers with the size of all files in a directory, in bytes."""
        self._programs.fork(lambda: {"bytes": files.size(directory)}, answer)

    def prepare_mounts(
        self, answer: Answer, _: list[int], directory: str, folders: list[str], copies: list[list[str]]
    ) -> None:
        """Create folders that a container mounts, and fill volumes from the image: [path there, volume]."""
        for folder in folders:
            if not os.path.exists(folder):  # it may also be a file
                os.makedirs(folder)
        for path, volume in copies:
            files.copy_up(f"{directory}/root", path, volume)
        answer({}, [])

    def write_private(self, answer: Answer, _: list[int], name: str, private: list[dict[str, Any]]) -> None:
        """Write the secrets and configs of a container that starts."""
        files.write_private(name, private)
        answer({}, [])

    def delete(self, answer: Answer, _: list[int], directory: str) -> None:
        """Delete a directory in which files belong to users of containers."""
        gone = f"{directory}.{time.monotonic_ns()}"  # a new volume can have its name at once
        with contextlib.suppress(FileNotFoundError):
            os.rename(directory, gone)
        command = ["rm", "-rf", "--", gone]  # shutil.rmtree goes only 1,000 levels deep
        self._programs.fork(lambda: os.execvp("rm", command), answer)  # noqa: S606 - there is no shell

    def describe(self, answer: Answer, _: list[int], path: str, **place: Any) -> None:
        """Answers with what stat(2) says of a path in a container; see archives.py."""

        def work() -> dict[str, Any]:
            archives.enter(**place)
            return archives.describe(path)

        self._programs.fork(work, answer)

    def archive(self, answer: Answer, opened: list[int], path: str, packs: bool, **place: Any) -> None:
        """Pack a path of a container into a pipe, or extract what comes from it into the path."""

        def work() -> dict[str, Any]:
            archives.enter(**place)
            with os.fdopen(opened[0], "wb" if packs else "rb") as pipe:
                return archives.pack(path, pipe) if packs else archives.unpack(path, pipe)

        self._programs.fork(work, answer)

    def differences(self, answer: Answer, _: list[int], upper: str, layers: list[str]) -> None:
        """Answers with what a container has changed."""
        self._programs.fork(lambda: {"changes": archives.differences(upper, layers)}, answer)


class ProgramRequests:
    """Requests about the programs of containers."""

    def __init__(self, networks: Networks, programs: Programs) -> None:
        self._networks = networks
        self._programs = programs

    def run(
        self, answer: Answer, streams: list[int], name: str, bundle: str, network: str, terminal: bool
    ) -> None:
        """Start a container; ``bundle`` has its config.json, which complete_config completes."""
        parts = f"{PLACE}/{name}.part"
        files.complete_config(f"{bundle}/config.json", self._networks.path(network), parts)

        def started(said: dict[str, Any], opened: list[int]) -> None:
            files.unmount_parts(parts)  # else each later container would begin with a copy of these mounts
            answer(said, opened)

        command = ["run", "--no-new-keyring", "--bundle", bundle, name]
        self._programs.start(name, command, streams, started, terminal=terminal)

    def exec(self, answer: Answer, opened: list[int], name: str, container: str, terminal: bool) -> None:
        """Start a further program in a container; the first open file describes it."""
        described, *streams = opened
        command = ["exec", "--process", f"/proc/self/fd/{described}", container]
        self._programs.start(name, command, streams, answer, described, terminal=terminal)

    def kill(self, answer: Answer, _: list[int], pid: int, signal: int) -> None:
        """Send a signal to a program."""
        self._programs.kill(pid, signal)
        answer({}, [])

    def limit(self, answer: Answer, _: list[int], name: str, resources: dict[str, Any]) -> None:
        """Change the limits of a container that runs."""
        self._programs.limit(name, resources, answer)

    def pause(self, answer: Answer, _: list[int], pid: int) -> None:
        """Freeze all processes of a container."""
        self._programs.pause(pid)
        answer({}, [])

    def resume(self, answer: Answer, _: list[int], pid: int) -> None:
        """Let all processes of a container go on."""
        self._programs.resume(pid)
        answer({}, [])

    def heeds(self, answer: Answer, _: list[int], pid: int, signal: int) -> None:
        """Answers whether a container's main program handles a signal; process 1 ignores all others."""
        answer({"heeds": handles(pid, signal)}, [])

    def controllers(self, answer: Answer, _: list[int]) -> None:
        """Answers with what control groups can limit."""
        answer({"controllers": control_groups.available()}, [])

    def clean_up(self, answer: Answer, _: list[int], name: str, directory: str) -> None:
        """A container has ended: unmount its files, and forget it."""
        end_left(f"{directory}/root")
        syscalls.unmount_if_mounted(f"{directory}/root")
        files.unmount_parts(f"{PLACE}/{name}.part")
        files.remove_private(name)
        self._programs.forget(name)
        answer({}, [])

    def processes(self, answer: Answer, _: list[int], pid: int) -> None:
        """List the processes of a container."""
        rows = [described(each) for each in members(pid)]
        answer({"processes": [row for row in rows if row is not None]}, [])
