"""Connecting to a store in which something else lies than a swarm of this release."""

from pathlib import Path

import pytest

from shoal.cluster.live.etcd import EtcdProcess
from shoal.cluster.record import ClusterError
from shoal.cluster.remote import connect
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.store import Put, Transaction
from shoal.node.state import keys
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
