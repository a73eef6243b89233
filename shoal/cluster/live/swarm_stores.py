"""Runs one etcd for each swarm created with `docker swarm init`, for as long as the swarm exists.

Each etcd is a child of the supervisor, so it outlives the node that requested it.
"""

import shutil
import time
from functools import partial

from shoal.cluster.layout import FIRST_SWARM_STORE, swarm_store_directory
from shoal.cluster.live.cluster_etcd import etcd_binary_of_cluster
from shoal.cluster.live.etcd import EtcdMember, EtcdProcess
from shoal.cluster.live.restarts import Starters
from shoal.cluster.processes import identify_process
from shoal.cluster.record import ETCD_CLIENT_PORT, ETCD_PEER_PORT, Cluster, ClusterError
lazy from shoal.cluster.authority import issue_certificates, store_subject, sync_credentials

SWARMS_MAX = 40


class PerSwarmEtcdSupervisor:
    """Runs one etcd process for each swarm that users create in a cluster with `docker swarm init`."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._running: dict[str, EtcdProcess] = {}
        """The running etcd processes, keyed by client address, such as "127.0.5.201:2379"."""

    @property
    def processes(self) -> list[EtcdProcess]:
        """The etcd process of each swarm."""
        return list(self._running.values())

    def resume(self) -> None:
        """Start the etcd of each swarm that the cluster had when it stopped. Raises EtcdFailed."""
        for endpoint in self._cluster.formed:
            self._running[endpoint] = EtcdProcess(self._etcd_member(endpoint))
            self._running[endpoint].start(etcd_binary_of_cluster(self._cluster))
        self._note_processes()

    def crashed_stores(self) -> Starters:
        """Return the stores whose etcd has ended."""
        return {
            f"etcd {process.member.name}": partial(self._restart_store, process)
            for process in self._running.values()
            if process.pid is None
        }

    def _restart_store(self, process: EtcdProcess) -> None:
        process.restart(etcd_binary_of_cluster(self._cluster))
        self._note_processes()

    def start(self) -> str:
        """Start an empty etcd for a new swarm, and return its address. Raises ClusterError, EtcdFailed."""
        for last_octet in range(FIRST_SWARM_STORE, FIRST_SWARM_STORE + SWARMS_MAX):
            member = self._etcd_member(f"127.0.{self._cluster.block}.{last_octet}:{ETCD_CLIENT_PORT}")
            if member.client_endpoint not in self._running:
                break
        else:
            raise ClusterError(f"a cluster has at most {SWARMS_MAX} swarms: leave one of them first")
        shutil.rmtree(member.directory, ignore_errors=True)  # a crash may have interrupted its deletion
        if member.certificates is not None:
            issue_certificates(self._cluster, [store_subject(member.name, member.address)], time.time())
            sync_credentials(self._cluster)
        process = EtcdProcess(member)
        process.start(etcd_binary_of_cluster(self._cluster))
        self._running[member.client_endpoint] = process
        self._update_cluster_record()
        return member.client_endpoint

    def kill_and_delete_store(self, address: str) -> None:
        """Kill the etcd process that listens at ``address``, if there is one, and delete its data."""
        if (process := self._running.pop(address, None)) is not None:
            process.kill()
            self._update_cluster_record()
            shutil.rmtree(process.member.directory, ignore_errors=True)

    def _update_cluster_record(self) -> None:
        """Save the addresses of the running swarm stores in the cluster's file cluster.json."""
        self._cluster.formed = list(self._running)
        self._note_processes()
        self._cluster.save_record()

    def _note_processes(self) -> None:
        pids = {address: process.pid for address, process in self._running.items()}
        self._cluster.formed_etcd = {
            address: None if pid is None else identify_process(pid) for address, pid in pids.items()
        }

    def _etcd_member(self, endpoint: str) -> EtcdMember:
        directory = swarm_store_directory(self._cluster, endpoint)
        name = directory.name
        return EtcdMember(
            name=name,
            directory=directory,
            client_port=ETCD_CLIENT_PORT,
            peer_port=ETCD_PEER_PORT,
            address=endpoint.partition(":")[0],
            is_durable=not self._cluster.is_temporary,
            certificates=self._cluster.certificate_directory and self._cluster.certificate_directory / name,
        )
