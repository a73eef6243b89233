"""Up to 50 hosts, a frozen host or member of etcd is given up as soon as among three."""

from pathlib import Path

from shoal.node.config import LanNeighborAddresses, NodeConfig
from shoal.node.edge import held_leases
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.telemetry import mqtt
from tests.support.rpc_nodes import Told


def test_only_a_large_cluster_waits_longer(tmp_path: Path, monkeypatch) -> None:
    waits = []
    monkeypatch.setattr(held_leases, "EtcdStore", lambda _, **options: waits.append(options["ping_s"]))
    monkeypatch.setattr(mqtt, "client", lambda _, **options: waits.append(options["keepalive"]))
    for hosts in (3, 50, 200):
        neighbors = {f"node-{n}": LanNeighborAddresses("127.0.0.3", "192.168.65.3") for n in range(1, hosts)}
        config = NodeConfig(name="node-0", directory=tmp_path, neighbors=neighbors)
        held_leases.open_store(config, ("127.0.0.1:2379",), lambda: None, 0)
        mqtt.MqttTelemetryPublisher(config, SystemClock(), Told())._new_client()
    assert waits == [2, 10, 2, 10, 30, 200]
