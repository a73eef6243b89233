"""Ends all processes of a cluster, as a crash or a shutdown of the machine does."""

import signal
from pathlib import Path

from shoal.cluster.processes import find_cluster_processes, send_signal, wait_for_exit
from tests.support.waiting import TIMEOUT_S


def crash(directory: Path) -> None:
    """Kill the processes of the cluster in a directory, so that no process can react to another's death."""
    while processes := list(find_cluster_processes(directory)):
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for process in processes:
                send_signal(process, number)
        assert wait_for_exit(processes, TIMEOUT_S) == []


def shut_down(directory: Path, grace_s: float) -> None:
    """Send each process SIGTERM and SIGHUP at once, and SIGKILL after ``grace_s``, as systemd does."""
    processes = list(find_cluster_processes(directory))
    for process in processes:
        send_signal(process, signal.SIGTERM)
        send_signal(process, signal.SIGHUP)
    wait_for_exit(processes, grace_s)
    crash(directory)
