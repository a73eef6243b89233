"""Forks the keepers of a cluster from one interpreter, so that they start at once and share its memory.

    node                                    child of the fork server
    connects to SOCKET in the cluster  -->
                                       <--  its PID, with which the node gives it a cgroup
    its directory, namespaces and log  -->
                                       <--  as any keeper: the connection is its stdin

The server itself only accepts and forks, so no node can hold up another. The keepers are not its children,
and outlive it. Without a server, a node starts an interpreter for its keeper.
"""

import contextlib
import ctypes
import itertools
import json
import os
import signal
import socket
import traceback
from pathlib import Path

from shoal.system.linux import syscalls
from shoal.system.machine import descriptor_limit, shared_heap

from . import messages
from .main import main
from .nftables import NftCommandRunner
from .programs import copy_to_sealed_memfd

SOCKET = "keeper.sock"
TITLE = "shoal.node.keeper.main"
"""The command line of a forked keeper is this word and its node's directory."""
PROGRAM = """\
import select, sys
select.select([0], [], [])
sys.path.append(sys.argv[1])
from shoal.node.keeper.fork_server import serve
serve()
"""
"""The server, whose stdin is the listening socket. It imports nothing until a node needs a keeper."""
_ARGUMENTS_FIELD = 45
"""The index of arg_start among the fields after the name in /proc/PID/stat; arg_end follows (proc(5))."""


def serve() -> None:
    """Fork a keeper for each connection to the listening socket on stdin."""
    listening = socket.socket(fileno=0)
    descriptor_limit.raise_open_file_limit()  # as a node does, whose limit its containers get
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # the kernel reaps them
    with contextlib.suppress(OSError):  # each keeper then finds out what is missing
        copy_to_sealed_memfd("crun")
        NftCommandRunner()
    syscalls.join_session_keyring()  # one for all keepers: a user may have only 200 keys (keyrings(7))
    for count in itertools.count(1):
        connection, _ = listening.accept()
        shared_heap.prepare_for_fork(count)
        with connection:
            if os.fork() == 0:
                try:
                    os.dup2(connection.fileno(), listening.detach())
                    _become_keeper(connection)
                except BaseException:  # noqa: BLE001 - the child must never return to the loop
                    traceback.print_exc()
                os._exit(1)


def _become_keeper(connection: socket.socket) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    messages.send(connection, {"pid": os.getpid()}, ())
    request, files = messages.receive(connection)
    if request is None:
        return
    connection.close()
    log, *namespaces = files
    os.dup2(log, 1)
    os.dup2(log, 2)
    os.close(log)
    directory, place = request["directory"], request["place"]
    if namespaces:
        place["user"], place["network"] = namespaces
    _set_command_line(TITLE, directory)
    main(directory, json.dumps(place), needs_keyring=False)


def _set_command_line(*arguments: str) -> None:
    """Overwrite the command line that /proc shows, by which Shoal finds a keeper to freeze or kill it."""
    fields = Path("/proc/self/stat").read_text().rpartition(")")[2].split()
    start, end = int(fields[_ARGUMENTS_FIELD]), int(fields[_ARGUMENTS_FIELD + 1])
    line = b"\0".join(map(os.fsencode, arguments))
    if len(line) >= end - start:
        raise ValueError(f"the fork server's command line has no room for {arguments}")
    ctypes.memmove(start, line.ljust(end - start, b"\0"), end - start)
