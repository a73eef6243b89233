"""Forks a process for each command of client.py: server.py LISTENING-DESCRIPTOR. Any input ends it."""

import contextlib
import functools
import gc
import importlib
import marshal
import os
import pkgutil
import runpy
import select
import signal
import socket
import sys

from client import REFUSED, inheritance

from shoal.system.linux.syscalls import pidfd_open  # conda-forge's Python lacks os.pidfd_open

PACKAGES = "cli cli.commands course course.maelstrom course.teacher engines engines.search report web"
"""Their modules import nearly all that a command needs."""


@functools.cache
def import_modules():
    """Import them for the first command: many sessions of tests have none."""
    gc.disable()
    for name in PACKAGES.split():
        for module in pkgutil.iter_modules(importlib.import_module(f"shoal.{name}").__path__):
            if module.name != "__main__":
                importlib.import_module(f"shoal.{name}.{module.name}")
    gc.freeze()
    gc.enable()


def serve(listener):
    """Serve clients. Return the words of a command in its process, and None in the server at its end."""
    own_inheritance = inheritance()
    while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
        with listener.accept()[0] as client:
            size, streams, _, _ = socket.recv_fds(client, 4, 3)
            request = client.recv(int.from_bytes(size), socket.MSG_WAITALL)
            if request:  # else the client was killed
                inherited, command, environment, folder = marshal.loads(request)
                if inherited != own_inheritance:
                    client.send(REFUSED, socket.MSG_NOSIGNAL)
                elif fork_command(listener, client, streams):
                    os.environ.clear()
                    os.environ.update(environment)
                    os.chdir(folder)
                    return command
            for stream in streams:
                os.close(stream)
    reap_children()
    return None


def fork_command(listener, client, streams):
    """Fork the command's process below a process that waits for it. Return whether this is the former."""
    import_modules()
    reap_children()
    if os.fork():
        return False
    listener.close()
    process = os.fork()
    for number, stream in enumerate(streams):
        if not process:
            os.dup2(stream, number)
        os.close(stream)
    if process:
        try:
            report_exit(process, client)
        finally:
            os._exit(0)
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        setattr(sys, name, reopen(getattr(sys, name), number))
    return True


def reopen(stream, number):
    """Return a new standard stream: the old object remembers whether its file could seek."""
    line_buffering = 1 if stream.line_buffering or stream.write_through else -1
    return open(number, stream.mode, line_buffering, stream.encoding, stream.errors, closefd=False)


def reap_children():
    """Collect the children that have ended, so that their CPU time counts for the session."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def report_exit(process, client):
    """Tell the client the id of the process and its exit code. Kill the process if the client is killed."""
    client.send(f"{process:{len(REFUSED)}}".encode(), socket.MSG_NOSIGNAL)
    if client in select.select([client, pidfd_open(process)], [], [])[0]:
        os.kill(process, signal.SIGKILL)
    code = os.waitstatus_to_exitcode(os.waitpid(process, 0)[1])
    client.send(str(code).encode(), socket.MSG_NOSIGNAL)


if __name__ == "__main__" and (words := serve(socket.socket(fileno=int(sys.argv[1])))):
    sys.argv, sys.path[0] = list(words), os.path.dirname(words[0])
    runpy.run_path(words[0], run_name="__main__")
