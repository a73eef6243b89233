"""Records that somebody wrote into a store by hand do not stop the invariants."""

from shoal.kvstore.store import KeyValue, PrefixSnapshot
from shoal.node.model.network import NetworkRecord
from shoal.node.model.times import NEVER
from shoal.node.state import keys
from shoal.node.state.codec import encode
from shoal.runs.checks.invariants.records import DecodedStoreCache
from shoal.testbed.snapshot import SWARM

SHOP = encode(NetworkRecord(id="n1", name="shop", driver="overlay", scope="swarm", created=NEVER))


def listing(revision: int, items: dict[str, bytes]) -> PrefixSnapshot:
    return PrefixSnapshot(revision, tuple(KeyValue(key, value, 1, revision) for key, value in items.items()))


def test_records_that_cannot_be_read_are_left_out() -> None:
    records = DecodedStoreCache(SWARM)
    bad = (keys.NETWORKS + "n2", keys.endpoint("n1", "e1"), keys.address("n1", "10.0.0.2"))
    records.update_from_listing(listing(2, {keys.NETWORKS + "n1": SHOP} | dict.fromkeys(bad, b"\xff")))
    assert [network.name for network in records.networks.values()] == ["shop"]
    assert records.endpoints == {}
    records.update_from_listing(listing(3, {keys.NETWORKS + "n1": b"\xff"}))
    assert (records.networks, records.addresses) == ({}, {}), "what was readable before is forgotten, too"
