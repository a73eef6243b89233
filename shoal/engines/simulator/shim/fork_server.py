"""The fork server: preloads the shim and common modules once, then forks each container's program.

The server forks a child in advance. That child waits for the simulator's next start request, tells the server
to fork another child, enters a jail (shoal/system/linux/jail.py), and runs the program.

The server never reads a request itself, so each program starts with the same heap, whatever ran before.
"""

from __future__ import annotations

import _socket as real
import array
import json
import os
import posix
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from . import patching  # first: it replaces threads, and ctypes imports threading in newer Pythons

# isort: split
from ....system.linux import jail, syscalls
from . import bytecode, executable, preloading
from .link import unsent_output
from .threads import futures, scheduler

CONTROL = 200
"""The descriptor of the socket to the simulation."""
REQUEST_BYTES_MAX = 1 << 20
FILES_MAX = 8
"""The maximum number of file descriptors passed with a request."""
DISK_BYTES_MAX, DISK_FILES_MAX = 1 << 30, 200_000
"""The limits of the tmpfs that all programs of one simulation share."""
SMALL_INT_MAX = 256


def main(control: int, folder: str, preloaded: list[str], *, has_jails: bool) -> None:
    """Run the fork server: fork a program for each request on the socket ``control``, until it is closed.

    ``folder`` has two empty subdirectories: "template" for the jails' shared mounts, and "disk" for programs'
    files. With ``has_jails``, each program gets a jail; if that is impossible, the server reports the error
    and exits.
    """
    link = real.socket(real.AF_UNIX, real.SOCK_SEQPACKET, 0, control)
    if has_jails:
        with _exit_on_os_error(link):
            jail.unshare()  # before the imports, which take long
    scheduler.Threads.main.ident = 1  # not earlier: modules in mid-import hold locks under the old ID
    patching.install()
    import site

    site.main()
    preloading.import_needed_modules()
    futures.install()
    unsent_output.install()
    import gc

    from .interpreter import run_user_program

    preloading.install(preloaded)
    gc.collect()
    gc.freeze()  # so that forked programs share these pages copy-on-write
    syscalls.limit_malloc_to_one_arena()
    os.umask(0o022)  # as in Docker's containers, whatever the user's is
    template = jail.JailTemplate(f"{folder}/template", missing=dict.fromkeys(jail.PARTS, "no namespaces"))
    if has_jails:
        with _exit_on_os_error(link):
            template = jail.prepare_mounts_shared_by_jails(template.directory, jail.interpreter_paths())
            jail.mount_limited_tmpfs(f"{folder}/disk", DISK_BYTES_MAX, DISK_FILES_MAX, os.geteuid())
            _use_up_small_inode_numbers(f"{folder}/disk")
    _send_handshake(link, missing=dict(template.missing), hidden=[*template.paths, *template.links])
    serve = partial(_start_program, link, template, run_user_program)
    _fork_child(template, _notify_parent)  # the first round leaves another heap than it has found
    while _fork_child(template, serve):
        pass
    os._exit(0)  # the exit of PID 1 kills all programs, even a hung one


def _fork_child(template: jail.JailTemplate, run: Callable[[int], None]) -> bool:
    """Fork a child that calls ``run`` with the write end of a pipe, and wait for the child to write to it.

    Return True once the child has written, or False if it exits without writing.
    """
    reading, writing = posix.pipe()
    if not jail.fork(template):
        run(writing)
        os._exit(0)
    posix.close(writing)
    is_acknowledged = bool(posix.read(reading, 1))
    posix.close(reading)
    _reap_children()
    return is_acknowledged


def _notify_parent(pipe: int) -> None:
    posix.write(pipe, b"1")


def _use_up_small_inode_numbers(disk: str) -> None:
    """Use up the first 256 inode numbers of a new tmpfs, to keep programs' memory addresses deterministic.

    CPython allocates no object for ints up to 256. So a program that saw such inode numbers would get a
    different heap layout than later programs.
    """
    for _ in range(SMALL_INT_MAX):
        os.mkdir(f"{disk}/unused")
        os.rmdir(f"{disk}/unused")


@contextmanager
def _exit_on_os_error(link: real.socket) -> Iterator[None]:
    """On an OSError in the block, send the error to the simulation and exit."""
    try:
        yield
    except OSError as error:
        refusal = f"{error.filename}: {error.strerror}" if error.filename else error.strerror
        _send_handshake(link, refusal=refusal)
        os._exit(0)


def _send_handshake(link: real.socket, **fields: object) -> None:
    try:
        link.send(json.dumps(fields).encode())
    except BrokenPipeError:
        os._exit(0)  # the simulation has ended meanwhile


def _start_program(
    link: real.socket, template: jail.JailTemplate, become: Callable[..., None], pipe: int
) -> None:
    """In a forked child, wait for a start request, enter a jail, and run the requested program.

    This function returns only if the simulator has closed the socket ``link``.
    """
    try:
        request, control_data, _, _ = link.recvmsg(REQUEST_BYTES_MAX, real.CMSG_SPACE(4 * FILES_MAX))
        if not request:
            return
        process = array.array("i", [syscalls.pidfd_open(posix.getpid())])
        link.sendmsg([b"started"], [(real.SOL_SOCKET, real.SCM_RIGHTS, process)])
    except ConnectionError:  # the simulation was interrupted
        return
    _notify_parent(pipe)
    connection, errors, *files = array.array("i", control_data[0][2])
    posix.dup2(errors, 1)
    description = json.loads(request)
    given = dict(zip(description.get("numbers", ()), files))
    posix.dup2(given.get(2, errors), 2)
    jail.enter(template, jail.parse_jail(description["jail"]), keep=[connection, *files])
    if "command" in description:
        executable.run(description, connection, files)
    if "program" in description:
        bytecode.compile_program_and_exit(description["program"], connection)
    unsent_output.map_shared_buffer(files[0])
    become(description, connection)


def _reap_children() -> None:
    """Reap the programs that have exited."""
    try:
        while posix.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        pass


def run_from_command_line() -> None:
    """Parse the command line of start.py and run the fork server."""
    given = int(sys.argv[1])
    os.dup2(given, CONTROL)  # a fixed number: later descriptors must not depend on the simulation's
    os.close(given)
    main(CONTROL, sys.argv[2], sys.argv[4:], has_jails=sys.argv[3] == "jails")
