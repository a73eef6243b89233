"""Connecting to a store in which something else lies than a swarm of this release."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from shoal.cluster.hosts import members
from shoal.cluster.hosts.power import HostDescription
from shoal.cluster.live.etcd import EtcdProcess
from shoal.cluster.record import Cluster, ClusterError, NodeEntry
from shoal.cluster.remote import connect
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.store import Put, Transaction
from shoal.node.config import NodeConfig
from shoal.node.state import keys
from shoal.system.versions.release import current_release
from tests.support.real_etcd import some_member


async def test_what_is_no_swarm_is_a_sentence(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path / "home"))
    member = some_member(tmp_path)
    etcd, store = EtcdProcess(member), EtcdStore([member.client_endpoint])
    try:
        etcd.start()
        await etcd.wait_ready()
        with pytest.raises(ClusterError, match="has no living host"):
            await connect("room", [member.client_endpoint], None)
        await store.commit(Transaction((), (Put(keys.NODES + "node-1", b"-"),)))
        with pytest.raises(ClusterError, match="not a NodeRecord"):
            await connect("room", [member.client_endpoint], None)
        assert not (tmp_path / "home").exists()
    finally:
        await store.close()
        etcd.kill()


@pytest.mark.parametrize("release", ["", "0.1.0", current_release()])
async def test_a_host_of_another_release_must_be_restarted(tmp_path, monkeypatch, release) -> None:
    monkeypatch.setattr(members, "_describe", AsyncMock(return_value=HostDescription("ready", {}, release)))
    monkeypatch.setattr(members, "_answers_grpc", AsyncMock(return_value=True))
    config = NodeConfig(name="anna", directory=tmp_path)
    entry = NodeEntry(config=config, is_remote=True, operator_address="127.0.0.1:1")
    cluster = Cluster(name="far", directory=tmp_path, block=-1, swarm=True, tls=True, nodes=[entry])
    await members.update_state(entry, cluster)
    assert ("restart the cluster" in entry.no_access) == (release != current_release())
