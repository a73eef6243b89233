"""Gives the tests of a further copy their own view of the user's folders, processes and localhost."""

import json
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from shoal.docker.deployment.commands import last_line
from shoal.system.linux import private_view
from shoal.system.machine import timeouts
from shoal.trial.stage.stage import TestsPlace

END_S = 5.0
"""How long to wait for the killed processes of a view. Its end is late if nobody reaps one of them."""


@contextmanager
def isolated_tests(layout: private_view.Layout) -> Iterator[tuple[TestsPlace, list[socket.socket]]]:
    """Yield where the tests run, and the sockets that listen at their ports. Raises OSError.

    All processes in the view are killed after the `with` body, or when this process dies.
    """
    with ExitStack() as opened:
        names, descriptors = _start_view(layout, opened)
        paths, listeners = {}, []
        for name, descriptor in zip(names, descriptors, strict=True):
            os.set_inheritable(descriptor, False)
            if name == private_view.LISTENER:
                listeners.append(opened.enter_context(socket.socket(fileno=descriptor)))
                listeners[-1].setblocking(False)
            else:
                opened.callback(os.close, descriptor)
                paths[name] = f"/proc/{os.getpid()}/fd/{descriptor}"
        root = paths.pop("root")
        options = [f"--{name}={path}" for name, path in paths.items()]
        # Only children enter a PID namespace. If nsenter forked, it would stay stopped after a pause.
        prefix = "nsenter", *options, "--preserve-credentials", "--no-fork", "--", "unshare", "--fork", "--"
        yield TestsPlace(prefix, root), listeners


def _start_view(layout: private_view.Layout, opened: ExitStack) -> tuple[list[str], list[int]]:
    """Start the program that holds a view until ``opened`` closes, and return its named descriptors."""
    ours, theirs = map(opened.enter_context, socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET))
    holder = subprocess.Popen(  # noqa: S603 - our own module
        [sys.executable, "-P", "-m", private_view.__name__, str(theirs.fileno()), json.dumps(layout)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        errors="replace",
        pass_fds=[theirs.fileno()],
        start_new_session=True,  # Ctrl-C is for Shoal, which ends the view in its turn
    )
    assert holder.stderr is not None
    errors = opened.enter_context(holder.stderr)
    opened.callback(_end_view, holder, ours)
    theirs.close()
    ours.settimeout(timeouts.HANG_S * timeouts.timeout_scale_factor())
    names, descriptors, *_ = socket.recv_fds(ours, 1 << 16, private_view.DESCRIPTORS_MAX)
    if not names:
        raise OSError(f"the tests cannot get namespaces of their own: {last_line(errors.read())}")
    return names.decode().split(), descriptors


def _end_view(holder: subprocess.Popen[str], channel: socket.socket) -> None:
    channel.shutdown(socket.SHUT_RDWR)
    with suppress(subprocess.TimeoutExpired):
        holder.wait(END_S * timeouts.timeout_scale_factor())
