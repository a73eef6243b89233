"""Finds the processes of a running cluster that are down although no fault has asked for it."""

from shoal.cluster.layout import etcd_directory, swarm_store_directory
from shoal.cluster.processes import is_process_alive, is_stopped_by_signal
from shoal.cluster.record import Cluster, disk_full_message, is_disk_full
from shoal.system.advice.suggestions import suggested_command


def describe_failed_processes(cluster: Cluster) -> list[str]:
    """Return a message with a remedy for a missing supervisor, and for each etcd that has failed."""
    if cluster.is_remote or cluster.is_stopped:
        return []
    if is_process_alive(cluster.supervisor):
        return describe_failed_stores(cluster)
    stop, up = suggested_command("stop", cluster.name), suggested_command("up -d", cluster.name)
    message = f'the supervisor has ended, so no host or etcd can start again: run "{stop}" and "{up}"'
    return [message, *describe_failed_stores(cluster)]


def describe_failed_stores(cluster: Cluster) -> list[str]:
    """Return a message for each etcd of this machine that has ended or is frozen, without a fault."""
    processes = {
        etcd_directory(cluster, number): process
        for number, process in enumerate(cluster.etcd, 1)
        if number not in cluster.lost_members
    }
    for address, process in cluster.formed_etcd.items():
        processes[swarm_store_directory(cluster, address)] = process
    messages = []
    for directory, process in processes.items():
        name = f"the etcd in {directory}"
        if process is None or not is_process_alive(process):
            if is_disk_full(cluster.directory):
                messages.append(f"{name} has ended, and {disk_full_message(cluster.directory.parent)}")
            else:
                messages.append(f"{name} has ended: if it stays down, see its etcd.log and ../supervisor.log")
        elif is_stopped_by_signal(process):
            messages.append(f'{name} is frozen: resume it with "kill -CONT {process.pid}"')
    return messages
