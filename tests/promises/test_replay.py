"""A recording keeps its ids, addresses and ports when the node changes, or its replay says why not."""

import functools
import random
import tempfile
from contextlib import closing
from pathlib import Path

import pytest

from shoal.cluster.record import ClusterError
from shoal.engines.simulator.cluster import recording, simulation
from shoal.engines.simulator.cluster.replay import replay
from shoal.engines.simulator.latencies import Timing
from shoal.engines.simulator.transport import Latency
from shoal.node.containers import containers
from shoal.node.errors import InvalidParameter
from shoal.node.model.choices import RecordedRng
from shoal.node.networks import port_allocator
from shoal.node.rpc.v1.chaos_pb2 import InjectRequest
from shoal.node.services import published_ports
from shoal.node.services.orchestrator.draft import Nodes
from shoal.node.state import ipam, vni
from tests.promises import histories
from tests.promises.histories import User
from tests.promises.test_stored_data import lost

pytestmark = pytest.mark.slow

GIVEN = {"Id", "ID", "Name", "NodeID", "EndpointID", "IPAddress", "GlobalIPv6Address", "MacAddress", "Addr"}
GIVEN |= {
    "Addresses",
    "Subnet",
    "Gateway",
    "HostPort",
    "PublishedPort",
    "Running",
    "ExitCode",
    vni.VNI_OPTION,
}


def given(value, path=""):
    """Yield the ids, names, addresses and ports in a state, without the order of lists."""
    if isinstance(value, list):
        for child in value:
            yield from given(
                child, f"{path}/{child.get('ID', child.get('Id', '')) if isinstance(child, dict) else ''}"
            )
    elif isinstance(value, dict):
        for key, child in value.items():
            yield from [f"{path}/{key}: {child}"] if key in GIVEN else given(child, f"{path}/{key}")


def through_a_file(user, initial):
    with tempfile.TemporaryDirectory() as folder:
        user.save(file := Path(folder, "recording"), initial)
        return recording.read(file)


@functools.cache
def recorded(story):
    """Return the recording of a story, and the state at its end."""
    initial = recording.InitialState(seed=3, nodes=4, swarm=story is not histories.own_swarm)
    with closing(simulation.Simulation(initial)) as running:
        user = User(running)
        user.network("app")
        story(user)
        user.wait(10)
        return through_a_file(user, initial), user.state()


def other_draws(patch):
    patch.setattr(RecordedRng, "seed", lambda rng, seed: random.Random.seed(rng, f"other {seed}"))


def one_more_draw(patch):
    """The ids of the same seed then come one place earlier."""

    def seed(rng, text):
        random.Random.seed(rng, text)
        rng.getrandbits(256)

    patch.setattr(RecordedRng, "seed", seed)


def other_latencies(patch):
    slow = Timing(Latency(0.004, 0.004), Latency(0.03, 0.05), Latency(0.01, 0.05))
    patch.setattr(simulation, "Timing", lambda: slow)


def other_allocation(patch):
    class Even:
        def __init__(self, taken):
            self.taken = taken

        def __contains__(self, address):
            return address in self.taken or address[-1] in "13579"

    address, pool, nodes = ipam.choose_address, ipam.choose_pool, Nodes.sorted_by_name
    patch.setattr(ipam, "choose_address", lambda net, taken, *a, **k: address(net, Even(taken), *a, **k))
    patch.setattr(ipam, "choose_pool", lambda pools, *more: pool(pools[::-1], *more))
    patch.setattr(Nodes, "sorted_by_name", lambda self: nodes(self)[::-1])
    patch.setattr(port_allocator, "DYNAMIC", (40_000, 50_000))
    patch.setattr(published_ports, "FIRST", 31_000)
    patch.setattr(vni, "VNI_FIRST", 5000)


def all_changes(patch):
    for change in (other_draws, other_latencies, other_allocation):
        change(patch)


def test_the_same_code_replays_exactly():
    saved, state = recorded(histories.crowd)
    with closing(replay(*saved)) as replayed:
        assert User(replayed).state() == state


@pytest.mark.parametrize(
    ("story", "change"),
    [
        (histories.by_id, all_changes),
        (histories.by_id, one_more_draw),
        (histories.crowd, all_changes),
        (histories.own_swarm, all_changes),
    ],
)
def test_a_changed_node_gets_the_recorded_ids_addresses_and_ports(monkeypatch, story, change):
    saved, state = recorded(story)
    change(monkeypatch)
    with closing(replay(*saved)) as replayed:
        assert set(given(User(replayed).state())) == set(given(state))


def two_containers(user):
    user.run(1, "first", "bridge", HostConfig={"IpcMode": "odd"})  # refused
    user.run(1, "first", "bridge")
    user.run(1, "second", "bridge")


def test_a_cluster_goes_on_after_a_changed_replay_and_replays_again(monkeypatch):
    saved, before = recorded(two_containers)
    one_more_draw(monkeypatch)
    with closing(replay(*saved)) as replayed:
        user = User(replayed)
        for number in range(4):
            user.run(1, f"new-{number}", "bridge")
        saved, state = through_a_file(user, saved[0]), user.state()
    assert len({resource["Id"] for name, resource in state.items() if "/" in name}) == 6
    assert set(given(before)) < set(given(state))
    with closing(replay(*saved)) as replayed:
        assert set(given(User(replayed).state())) == set(given(state))


def test_a_request_that_was_refused_has_no_effect_when_the_node_accepts_it(monkeypatch):
    saved, state = recorded(two_containers)
    monkeypatch.setattr(containers, "check_spec", lambda *_: None)
    with closing(replay(*saved)) as replayed:
        assert list(lost(state, User(replayed).state())) == []


def test_a_request_that_is_refused_now_is_named(monkeypatch):
    def refuse(*_):
        raise InvalidParameter("not today")

    saved, _ = recorded(two_containers)
    monkeypatch.setattr(containers, "check_spec", refuse)
    with pytest.raises(ClusterError) as raised:
        replay(*saved)
    assert str(raised.value) == (
        "the replay differs after POST /containers/create on node-1 (line 8): the status was 201, and is "
        "400 (not today) now. Use the Shoal that made the recording, or rewind to an earlier moment"
    )


def test_an_address_that_cannot_be_handed_back_is_named(tmp_path):
    (initial, entries), _ = recorded(two_containers)
    recording.create_recording_file(file := tmp_path / "recording", initial)
    recording.append(file, *entries)
    file.write_text(file.read_text().replace('"172.17.0.3"', '"172.17.0.2"'))
    with pytest.raises(
        ClusterError, match=r"/start on node-1 .* address of second .* was 172.17.0.2, and is 172.17.0.3"
    ):
        replay(*recording.read(file))


@pytest.mark.long
def test_an_old_recording_no_longer_depends_on_the_node_once_it_was_opened(tmp_path, monkeypatch):
    history = histories.stored("8940870e")["by_id"]
    (tmp_path / "old").write_text(history["recording"])
    initial, entries = recording.read(tmp_path / "old")
    with closing(replay(initial, entries)) as replayed:
        saved = through_a_file(User(replayed), initial)
    all_changes(monkeypatch)
    with closing(replay(*saved)) as replayed:
        assert set(given(history["state"])) <= set(given(User(replayed).state()))


def long_partition(user):
    user.run(1, "far", "app")
    request = InjectRequest(duration_s=600, scope={"planes": ["PLANE_DATA", "PLANE_CONTROL"]}, partition={})
    user.give(recording.Inject("node-2", request.SerializeToString()))
    user.wait(30)
    user.run(2, "asker", "app", "getent hosts far")


def test_hosts_keep_unreachable_peers_until_a_recording_of_version_3_ends(tmp_path):
    def found(state, name):
        return state[f"2/{name}"]["State"]["ExitCode"] == 0

    (initial, entries), state = recorded(long_partition)
    assert not found(state, "asker")
    recording.create_recording_file(file := tmp_path / "recording", initial)
    recording.append(file, *entries)
    file.write_text(file.read_text().replace('"format_version":5', '"format_version":3'))
    initial, entries = recording.read(file)
    with closing(replay(initial, entries)) as replayed:
        user = User(replayed)
        assert found(user.state(), "asker")
        user.wait(30)
        user.run(2, "later", "app", "getent hosts far")
        user.wait(10)
        saved = through_a_file(user, initial)
    with closing(replay(*saved)) as replayed:
        state = User(replayed).state()
    assert (found(state, "asker"), found(state, "later")) == (True, False)
