"""Has server.py run a command, and stands for its process: client.py SOCKET SCRIPT ARGUMENT...

It imports only modules that Python has built in, so that it starts in a hundredth of a second.
"""

import _signal
import _socket
import marshal
import os
import sys

READ_AT_START = ("HOME", "XDG_", "PYTHON", "LD_", "LANG", "LC_", "TZ", "TMPDIR", "GRPC_", "COVERAGE_")
"""Prefixes of the variables that Python or a module reads only once."""
STATUS_FIELDS = ("Umask", "Uid", "Gid", "Groups", "SigIgn", "Cap", "NoNewPrivs", "Seccomp", "Cpus_allowed")
REFUSED = b"refused"


def inheritance():
    """Return what a fork of this process keeps, and the client cannot pass to the server."""
    with open("/proc/self/status") as status, open("/proc/self/limits") as limits:
        return (
            [line for line in status if line.startswith(STATUS_FIELDS)],
            # Only the hard limit of descriptors counts, because each command raises the soft limit.
            [line.split()[4] if "open files" in line else line for line in limits],
            [os.readlink(f"/proc/self/ns/{kind}") for kind in ("mnt", "net", "pid", "user")],
            os.getpgrp(),
            {name: value for name, value in os.environ.items() if name.startswith(READ_AT_START)},
        )


def hand_over(address, command):
    """Send the command. Return the connection, and the id of the new process or REFUSED."""
    request = marshal.dumps((inheritance(), command, dict(os.environ), os.getcwd()))
    streams = b"".join(number.to_bytes(4, sys.byteorder) for number in range(3))
    server = _socket.socket(_socket.AF_UNIX)
    server.connect(address)
    server.sendmsg([len(request).to_bytes(4)], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, streams)])
    server.sendall(request)
    return server, server.recv(len(REFUSED), _socket.MSG_WAITALL)


def main(address, *command):
    # Shoal's advice depends on whether PATH leads to its own script.
    os.environ["PATH"] = os.environ.get("PATH", "").replace(f"{os.path.dirname(address)}:", "")
    try:
        server, answer = (None, REFUSED) if any(map(os.isatty, range(3))) else hand_over(address, command)
    except OSError:  # a test has hidden the socket or /proc, or has closed a stream
        answer = REFUSED
    if answer == REFUSED:
        os.execv(command[0], command)
    for number in (_signal.SIGINT, _signal.SIGTERM, _signal.SIGHUP):
        _signal.signal(number, lambda number, _: os.kill(int(answer), number))
    code = int(server.recv(16))
    if code < 0:
        if -code != _signal.SIGKILL:
            _signal.signal(-code, _signal.SIG_DFL)
        os.kill(os.getpid(), -code)
    os._exit(code)


if __name__ == "__main__":
    main(*sys.argv[1:])
