"""Services, topologies, sums and the network, each by itself."""

import asyncio
import random
from pathlib import Path

from shoal.course.maelstrom.messages import Message, is_definite_error
from shoal.course.maelstrom.network import Latency, Network
from shoal.course.maelstrom.programs.jails import program_folder_for_jail
from shoal.course.maelstrom.services import (
    LastWriteWinsStore,
    LinearizableStore,
    SequentialStore,
    TimestampOracle,
)
from shoal.course.maelstrom.workloads.topologies import TOPOLOGIES
from shoal.engines.simulator import loop
from shoal.judge.subset_sums import SubsetSums


def test_lin_kv_changes_a_value_only_if_it_is_the_expected_one() -> None:
    store = LinearizableStore()
    swap = {"type": "cas", "key": "x", "from": 1, "to": 2}
    assert store.answer("n1", swap)["code"] == 20
    assert store.answer("n1", {**swap, "create_if_not_exists": True})["type"] == "cas_ok"
    assert store.answer("n1", swap)["code"] == 22
    assert store.answer("n2", {"type": "read", "key": "x"}) == {"type": "read_ok", "value": 2}
    assert store.answer("n2", {"type": "delete", "key": "x"})["code"] == 10


def test_seq_kv_shows_old_states_but_never_goes_back() -> None:
    store = SequentialStore(random.Random(1))
    seen = []
    for value in range(200):
        store.answer("n1", {"type": "write", "key": "x", "value": value})
        assert store.answer("n1", {"type": "read", "key": "x"})["value"] == value, "its own write"
        seen.append(store.answer("n2", {"type": "read", "key": "x"}).get("value", -1))
    assert seen == sorted(seen)
    assert any(value < newest for newest, value in enumerate(seen))


def test_lww_kv_loses_writes_that_come_at_the_same_time() -> None:
    store = LastWriteWinsStore(random.Random(1))
    store.answer("n1", {"type": "write", "key": "x", "value": "a"})
    store.answer("n2", {"type": "write", "key": "x", "value": "b"})
    answers = [store.answer("n1", {"type": "read", "key": "x"}).get("value") for _ in range(100)]
    assert {"a", "b"} <= set(answers), "the copies differ at first"
    assert len(set(answers[50:])) == 1, "and agree later"


def test_lin_tso_counts() -> None:
    oracle = TimestampOracle()
    assert [oracle.answer("n1", {"type": "ts"})["ts"] for _ in range(3)] == [0, 1, 2]


def test_each_topology_connects_all_nodes_both_ways() -> None:
    for count in (1, 2, 5, 12):
        nodes = [f"n{number}" for number in range(count)]
        for name, build in TOPOLOGIES.items():
            topology = build(nodes)
            reached, ahead = {"n0"}, ["n0"]
            while ahead:
                for other in topology[ahead.pop()]:
                    ahead += [] if other in reached else [other]
                    reached.add(other)
            assert reached == set(nodes), name
            assert all(node in topology[other] for node in nodes for other in topology[node]), name


def test_an_addition_without_an_answer_may_count_or_not() -> None:
    assert [*filter(SubsetSums([1, -3]).has_subset_with_sum, range(-9, 9))] == [-3, -2, 0, 1]


def test_only_some_errors_say_that_nothing_happened() -> None:
    assert is_definite_error(11)
    assert not is_definite_error(13)
    assert not is_definite_error(1000)


def test_a_cut_holds_for_messages_that_a_node_passes_on() -> None:
    async def arrived() -> list[int]:
        network = Network(loop.VirtualClock(asyncio.get_running_loop()), random.Random(1), Latency(), print)
        network.nodes = frozenset({"n1", "n2"})
        found: list[int] = []
        network.register_receiver("n2", lambda message: found.append(message.body["number"]))
        network.cuts = frozenset({("n1", "n2")})
        network.send(Message("n1", "n2", {"number": 1}))
        network.send(Message("c1", "n2", {"number": 2}), "n1")
        network.send(Message("c1", "n2", {"number": 3}))
        await asyncio.sleep(1)
        return found

    assert loop.run(arrived()) == [3]


def test_a_copy_of_a_folder_has_nothing_from_outside(tmp_path: Path) -> None:
    folder, directory = tmp_path / "own", tmp_path / "n1"
    folder.mkdir(mode=0o700)
    (folder / "node.py").write_text("print()")
    (tmp_path / "secret").write_text("for root only")
    (folder / "link").symlink_to(tmp_path / "secret")
    seen = program_folder_for_jail(folder / "node.py", directory)
    assert (seen / "node.py").is_file()
    assert not (seen / "link").exists() or seen == folder  # who is not root has nothing to copy
