"""The relay of sync(2), with a real seccomp listener."""

import subprocess
import sys

from tests.support.waiting import TIMEOUT_S

INTERRUPTED = """
import ctypes, os, signal, socket
from pathlib import Path
from shoal.system.linux import held_syncs
from shoal.node.keeper.disk import sync_relay

libc = ctypes.CDLL(None)
assert libc.prctl(38, 1, 0, 0, 0) == 0  # PR_SET_NO_NEW_PRIVS
listener = held_syncs.intercept_sync_syscalls()
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)
libc.sync()
signal.setitimer(signal.ITIMER_REAL, 0)
sync_relay._sync_volumes = lambda *_: os._exit(7)
sync_relay.relay_sync_calls(listener, socket.create_server(("127.0.0.1", 0)), Path())
"""


def test_a_sync_counts_although_a_signal_ends_it_before_the_relay_sees_it() -> None:
    assert subprocess.run([sys.executable, "-c", INTERRUPTED], timeout=TIMEOUT_S, check=False).returncode == 7
