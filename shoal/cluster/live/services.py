"""Keeps the processes running that a cluster has beside its nodes, such as etcd and the MQTT broker."""

import selectors
from collections.abc import Callable

from shoal.cluster.live.broker import BrokerProcess
from shoal.cluster.live.etcd import EtcdProcess
from shoal.cluster.live.fast_path import start_fast_path_process
from shoal.cluster.live.forked_child import ForkedChild
from shoal.cluster.live.keeper_server import start_keeper_server
from shoal.cluster.live.operator_ports import OperatorPorts
from shoal.cluster.live.restarts import ChildRestarter, Starters
from shoal.cluster.live.store_members import EtcdMemberSupervisor
from shoal.cluster.live.swarm_stores import PerSwarmEtcdSupervisor
from shoal.cluster.log_files import start_log_rotation
from shoal.cluster.processes import identify_process
from shoal.cluster.record import Cluster


class ClusterServices:
    """The supervisor's children other than nodes. The supervisor starts each, and saves the record.

    ``prepare_child`` runs in each child that is forked.
    """

    def __init__(
        self, cluster: Cluster, selector: selectors.BaseSelector, prepare_child: Callable[[], None]
    ) -> None:
        self._cluster, self._prepare_child = cluster, prepare_child
        self.store = EtcdMemberSupervisor(cluster) if cluster.swarm else None
        self.swarm_stores = PerSwarmEtcdSupervisor(cluster)
        self.broker = BrokerProcess(cluster) if cluster.own_broker else None
        self.operator_ports = OperatorPorts(cluster, selector)
        self.log_rotation = ForkedChild(lambda: start_log_rotation(cluster.directory, prepare_child))
        self.fast_path = ForkedChild(self._fork_fast_path)
        self.keeper_server = ForkedChild(lambda: start_keeper_server(cluster.directory))
        self._restarter = ChildRestarter()

    @property
    def etcd_processes(self) -> list[EtcdProcess]:
        """The etcd processes of all stores."""
        return [*(self.store.processes if self.store else ()), *self.swarm_stores.processes]

    @property
    def seconds_until_restarts(self) -> list[float]:
        """The times after which ``restart_children`` has work, even if no child exits."""
        timers = [self._restarter.seconds_until_restart]
        if self.store is not None:
            timers.append(self.store.seconds_until_restart)
        return [seconds for seconds in timers if seconds is not None]

    def restart_children(self) -> bool:
        """Start the children whose fault or pause is over. Return whether the record has changed."""
        stores, is_fault_over = self.swarm_stores.crashed_stores(), False
        if self.store is not None:
            if is_fault_over := self.store.seconds_until_restart == 0.0:
                self.store.restart_due_members()
            stores = {**stores, **self.store.crashed_members()}
        ended = {**stores, **self._other_ended_children()}
        crashes = sum(name in stores for name in self._restarter.schedule(ended))
        self._cluster.etcd_crashes += crashes
        return self._restarter.start_due(ended) or is_fault_over or crashes > 0

    def stop(self, *, is_graceful: bool) -> None:
        """End etcd, the broker and the forked children."""
        for process in self.etcd_processes:
            if is_graceful:
                process.stop()
            else:
                process.kill()
        if self.broker is not None:
            self.broker.kill()
        self.fast_path.kill()
        self.keeper_server.kill()
        self.log_rotation.kill()

    def _other_ended_children(self) -> Starters:
        children: dict[str, BrokerProcess | ForkedChild | None] = {
            "the broker": self.broker,
            "the fast path": self.fast_path,
            "the fork server of the keepers": self.keeper_server,
            "the rotation of logs": self.log_rotation,
        }
        ended = {name: child.start for name, child in children.items() if child and child.has_ended()}
        if self.operator_ports.has_ended_server():
            ended["the server of the operator ports"] = self.operator_ports.reopen
        return ended

    def _fork_fast_path(self) -> int:
        pid = start_fast_path_process(self._cluster.directory, self._prepare_child)
        self._cluster.fast_path_process = identify_process(pid)
        return pid
