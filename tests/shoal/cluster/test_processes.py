"""Processes are known by more than a number."""

import asyncio
import os
import signal
import subprocess
import sys
import threading
from pathlib import Path

from shoal.cluster.processes import (
    ProcessIdentity,
    identify_process,
    is_process_alive,
    is_stopped_by_signal,
    send_signal,
    wait_for_exit,
)
from tests.support.waiting import until


def test_a_number_that_was_given_out_again_is_another_process() -> None:
    me = identify_process(os.getpid())
    assert me is not None
    assert is_process_alive(me)
    before = ProcessIdentity(me.pid, me.started - 1)
    assert not is_process_alive(before)
    assert not send_signal(before, signal.SIGKILL), "nobody is killed by mistake"


def test_a_process_is_seen_to_pause_and_to_go() -> None:
    child = subprocess.Popen(["sleep", "100"])
    process = identify_process(child.pid)
    assert process is not None
    assert send_signal(process, signal.SIGSTOP)
    os.waitpid(child.pid, os.WUNTRACED)
    assert is_stopped_by_signal(process)
    assert wait_for_exit([process], 0.05) == [process]
    assert send_signal(process, signal.SIGKILL)
    child.wait()
    assert not is_process_alive(process)
    assert wait_for_exit([process], 0.0) == []


def test_a_process_lives_as_long_as_one_of_its_threads() -> None:
    """Its files stay open, and its locks held, though its first thread has ended."""
    threads = "threading.Thread(target=input).start(); ctypes.CDLL(None).pthread_exit(None)"
    program = f"import ctypes, threading; {threads}"
    child = subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE)
    process = identify_process(child.pid)
    assert process is not None
    status = Path(f"/proc/{child.pid}/status")
    asyncio.run(until(lambda: "State:\tZ" in status.read_text()))
    assert is_process_alive(process)
    assert wait_for_exit([process], 0.05) == [process]
    assert send_signal(process, signal.SIGKILL)
    child.communicate()
    assert not is_process_alive(process)


def test_nobody_is_no_process() -> None:
    assert identify_process(2**22 + 1) is None
    assert not is_process_alive(None)
    assert not send_signal(None, signal.SIGTERM)


def test_a_process_has_ended_if_a_thread_now_has_its_pid() -> None:
    is_over = threading.Event()
    thread = threading.Thread(target=is_over.wait)
    thread.start()
    try:
        assert wait_for_exit([ProcessIdentity(thread.native_id, 0)], 0) == []
    finally:
        is_over.set()
        thread.join()
