"""Runs the store of a cluster: one or more etcd members, each of which can be killed and restarted.

A killed member restarts with its old data after a given time. Meanwhile the other members elect a leader
within half a second, if they have a quorum.
"""

import time
from functools import partial

from shoal.cluster.layout import etcd_address, etcd_directory
from shoal.cluster.live.cluster_etcd import etcd_binary_of_cluster
from shoal.cluster.live.etcd import EtcdFailed, EtcdMember, EtcdProcess
from shoal.cluster.live.restarts import Starters, report
from shoal.cluster.processes import identify_process
from shoal.cluster.record import ETCD_CLIENT_PORT, ETCD_PEER_PORT, Cluster, ClusterError, etcd_member_name

LOST_S_MAX = 3600.0
RETRY_S = 1.0


class EtcdMemberSupervisor:
    """Starts, kills and restarts the etcd processes of a live cluster. Members are numbered from 1."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        members = [
            EtcdMember(
                name=etcd_member_name(number),
                directory=etcd_directory(cluster, number),
                client_port=ETCD_CLIENT_PORT,
                peer_port=ETCD_PEER_PORT,
                address=etcd_address(cluster.block, number),
                certificates=cluster.certificate_directory
                and cluster.certificate_directory / etcd_member_name(number),
                saves_cpu=any(node.config.idle_pause_s for node in cluster.nodes),
                is_durable=not cluster.is_temporary,
            )
            for number in range(1, cluster.etcd_members + 1)
        ]
        self.processes = [EtcdProcess(member, members) for member in members]
        self._due: dict[int, float] = {}
        """When to restart each killed member, in time.monotonic() seconds."""

    def start(self) -> None:
        """Start all members. Raises EtcdFailed."""
        binary = etcd_binary_of_cluster(self._cluster)
        for process in self.processes:
            process.start(binary)
        self._note_processes()
        self._cluster.save_record()

    def kill_member_temporarily(self, number: int, duration_s: float) -> None:
        """Kill a member, and schedule its restart after ``duration_s``. Raises ClusterError."""
        count = len(self.processes)
        if count < 2:
            raise ClusterError("the store of this cluster has only one member")
        if not 1 <= number <= count:
            raise ClusterError(f"the store has no member {number}, only 1 to {count}")
        if not 0 < duration_s <= LOST_S_MAX:
            raise ClusterError(f"a member can be down for at most {LOST_S_MAX:g} s, not {duration_s:g}")
        self.processes[number - 1].kill()
        self._due[number] = time.monotonic() + duration_s
        self._note_processes()

    def restart_killed_members(self) -> None:
        """Start all killed members now."""
        for number in list(self._due):
            self._due[number] = 0.0
        self.restart_due_members()

    def restart_due_members(self) -> None:
        """Restart each killed etcd member whose scheduled restart time has come.

        If a member fails to start, another attempt is scheduled.
        """
        now = time.monotonic()
        for number in [number for number, at in self._due.items() if at <= now]:
            try:
                self._restart_member(self.processes[number - 1])
                del self._due[number]
            except (EtcdFailed, OSError) as error:
                report(f"member {number} of the store cannot start: {error}")
                self._due[number] = now + RETRY_S
        self._note_processes()

    def crashed_members(self) -> Starters:
        """Return the members that are down, although no fault has killed them."""
        return {
            f"etcd {process.member.name}": partial(self._restart_member, process)
            for number, process in enumerate(self.processes, 1)
            if process.pid is None and number not in self._due
        }

    def _restart_member(self, process: EtcdProcess) -> None:
        process.restart(etcd_binary_of_cluster(self._cluster))
        self._note_processes()

    @property
    def has_quorum(self) -> bool:
        """Whether a majority of the members runs."""
        return 2 * sum(process.pid is not None for process in self.processes) > len(self.processes)

    @property
    def seconds_until_restart(self) -> float | None:
        """The seconds until the next killed etcd member should restart; None if no restart is scheduled."""
        return max(0.0, min(self._due.values()) - time.monotonic()) if self._due else None

    def _note_processes(self) -> None:
        """Put the PIDs and the scheduled restart times into the cluster's record, which the caller saves."""
        pids = [process.pid for process in self.processes]
        self._cluster.etcd = [identify_process(pid) if pid is not None else None for pid in pids]
        ahead = time.time() - time.monotonic()
        self._cluster.lost_members = {number: at + ahead for number, at in self._due.items()}
