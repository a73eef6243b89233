"""What a view makes of values that nobody here has written, or that another version has."""

import json

import msgspec
import pytest

from shoal.engines.simulator.world import World
from shoal.kvstore.follow import Snapshot
from shoal.kvstore.store import Delete, KeyChangeEvent, KeyValue, Put, Transaction, WatchEventBatch
from shoal.node.model.network import NetworkRecord
from shoal.node.model.times import NEVER
from shoal.node.state import keys
from shoal.node.state.codec import encode
from shoal.node.state.view import View
from tests.shoal.engines.simulator.play import play, settle

NETWORK = NetworkRecord(id="n1", name="shop", driver="bridge", scope="local", created=NEVER)
PLACES = (
    keys.NODES + "a",
    keys.MEMBERS + "a",
    keys.NETWORKS + "n1",
    keys.endpoint("n1", "e1"),
    keys.address("n1", "10.0.0.2"),
    keys.LAST_ADDRESS + "n1",
    keys.CONTAINERS + "c1",
    keys.COMPENSATIONS + "1",
)


def put(view: View, key: str, value: bytes) -> None:
    revision = view.revision + 1
    view.apply_update(
        WatchEventBatch(revision, [KeyChangeEvent(key, KeyValue(key, value, revision, revision))])
    )


@pytest.mark.parametrize("value", [b"", b"\xff", b'{"id": "\xff"}', b"{}", b"[]", b"null"])
def test_a_value_that_is_no_record_is_set_aside_until_a_good_one_comes(value: bytes) -> None:
    view = View()
    for key in PLACES:
        put(view, key, value)
    assert {key for key in PLACES if "address" not in key} <= set(view.undecodable)
    assert not view.networks
    put(view, keys.NETWORKS + "n1", encode(NETWORK))
    assert view.networks == {"n1": NETWORK}
    assert keys.NETWORKS + "n1" not in view.undecodable


def test_a_record_is_read_anew_after_the_store_has_lost_its_data() -> None:
    """Its revisions begin again, so that another record may stand at the same one."""
    view, key = View(), keys.NETWORKS + "n1"
    view.apply_update(Snapshot(7, (KeyValue(key, encode(NETWORK), 5, 5),)))
    other = msgspec.structs.replace(NETWORK, name="other")
    view.apply_update(Snapshot(6, (KeyValue(key, encode(other), 5, 5),)))
    assert view.networks == {"n1": other}
    assert view.index.named.get("shop") is None
    assert view.revision == 6


@pytest.mark.parametrize("key", [keys.NETWORKS + "n2", keys.endpoint("n1", "e1")])
def test_a_record_under_the_key_of_another_is_none(key: str) -> None:
    view = View()
    put(view, keys.NETWORKS + "n1", encode(NETWORK))
    put(view, key, encode(NETWORK))
    assert list(view.undecodable) == [key]
    assert list(view.networks) == ["n1"]


def test_an_address_whose_holder_cannot_be_read_is_taken() -> None:
    view = View()
    put(view, keys.address("n1", "10.0.0.2"), b"\xff")
    assert "10.0.0.2" in view.allocated_addresses("n1")


def test_a_user_sees_which_records_cannot_be_read_as_long_as_they_stand() -> None:
    async def scenario(world: World) -> None:
        async def warnings() -> list[str] | None:
            info = json.loads((await world.request("node-1", "GET", "/info")).body)
            shown: list[str] | None = info["Warnings"]
            return shown

        assert await warnings() is None
        store = world.store.new_client("somebody")
        await store.commit(Transaction((), (Put(keys.NETWORKS + "n1", b"{}"),)))
        await settle(world, 0.5)
        (warning,) = await warnings() or []
        assert warning.startswith("WARNING: /shoal/v1/networks/n1 in the swarm's store cannot be read: ")
        told = [event for event in world.log.events if event.event == "record.unreadable"]
        assert [event.node for event in told] == ["node-1", "node-2"], "once each"
        await store.commit(Transaction((), tuple(Put(keys.NETWORKS + f"n{n}", b"{}") for n in range(9))))
        await settle(world, 0.5)
        assert (await warnings() or [])[-1] == "WARNING: 4 more records cannot be read"
        await store.commit(Transaction((), tuple(Delete(keys.NETWORKS + f"n{n}") for n in range(9))))
        await settle(world, 0.5)
        assert await warnings() is None

    play(scenario, nodes=2)
