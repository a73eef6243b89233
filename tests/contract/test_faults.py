"""Each kind of fault has the effect that it promises, on simulated programs and on real ones.

Counts are compared exactly with those of the nodes, rates within five standard deviations. A busy machine
only makes things later, so times have tight lower bounds, and upper bounds only for the quickest packet.
"""

import math
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from itertools import pairwise
from typing import get_args

import pytest

import shoal
from shoal.scenario.schema import model
from shoal.scenario.schema.step import FaultStep
from tests.contract import bulk_tcp, call_contracts
from tests.contract.fault_bench import COUNT, SIZE, Arrival, Bench
from tests.support.choice import one_in, sampled
from tests.support.session import need_command

RATE = 0.3
ROUNDING_S = 0.005
HEADERS = {"hosts": 28 + 50, "containers": 28}
"""What a fault adds to the size of a datagram: UDP and IPv4, and between hosts the overlay's headers."""


def numbers(arrivals: list[Arrival]) -> list[int]:
    return [arrival.number for arrival in arrivals]


def latencies(arrivals: list[Arrival]) -> list[float]:
    return [arrival.arrived - arrival.sent for arrival in arrivals]


def is_at_rate(hits: int) -> bool:
    return abs(hits - RATE * COUNT) <= 5 * math.sqrt(COUNT * RATE * (1 - RATE))


CONTRACTS: dict[str, tuple[str, Callable[[Bench], None]]] = {}
"""By the name of the case: the step, and its contract."""


def contract(step: str, *, of_packets: bool = False):
    def register(check):
        name = check.__name__.replace("_", "-")  # as steps are named, so that one -k finds a fault's tests
        if of_packets:
            for way in HEADERS:
                CONTRACTS[f"{name}-{way}"] = step, lambda bench, way=way: check(bench, way)
        else:
            CONTRACTS[name] = step, check
        return check

    return register


# -- packets --------------------------------------------------------------------------------------


@contract("partition", of_packets=True)
def partition(bench: Bench, way: str) -> None:
    bench.inject("partition", way)
    _, hits = bench.stream(way, lambda _: 0, 20)
    bench.swarm.heal()
    assert len(bench.arrivals(bench.send(way, 20), 20)) == 20
    assert (bench.arrivals(bench.last_stream, 0), hits) == ([], 20)


@contract("loss", of_packets=True)
def loss(bench: Bench, way: str) -> None:
    bench.inject("loss", way, rate=RATE)
    arrivals, hits = bench.stream(way, lambda hits: COUNT - hits)
    assert is_at_rate(hits)
    assert len(arrivals) == COUNT - hits
    assert numbers(arrivals) == sorted(set(numbers(arrivals)))


@contract("delay", of_packets=True)
def delay_with_jitter(bench: Bench, way: str) -> None:
    bench.inject("delay", way, delay=0.3, jitter=0.02)
    arrivals, hits = bench.stream(way, lambda _: COUNT)
    assert (numbers(arrivals), hits) == (list(range(COUNT)), COUNT)
    assert 0.28 - ROUNDING_S <= min(latencies(arrivals)) < 2 * 0.28
    # The delays of close packets wander slowly, to keep their order. Only distant packets cover the range.
    distant, _ = bench.stream(way, lambda _: 60, 60, gap_s=0.041)
    assert max(latencies(distant)) > 0.31


@contract("reorder", of_packets=True)
def reorder(bench: Bench, way: str) -> None:
    bench.inject("reorder", way, rate=RATE, hold=0.3)
    arrivals, hits = bench.stream(way, lambda _: COUNT)
    assert is_at_rate(hits)
    assert sorted(numbers(arrivals)) == list(range(COUNT)) != numbers(arrivals)
    assert hits <= sum(latency >= 0.3 - ROUNDING_S for latency in latencies(arrivals)) < COUNT


@contract("duplicate", of_packets=True)
def duplicate(bench: Bench, way: str) -> None:
    bench.inject("duplicate", way, rate=RATE)
    arrivals, hits = bench.stream(way, lambda hits: COUNT + hits)
    assert is_at_rate(hits)
    assert Counter(Counter(numbers(arrivals)).values()) == {1: COUNT - hits, 2: hits}


@contract("corrupt", of_packets=True)
def corrupt(bench: Bench, way: str) -> None:
    bench.inject("corrupt", way, rate=RATE)
    arrivals, hits = bench.stream(way, lambda hits: COUNT - hits)
    assert is_at_rate(hits)
    assert all(arrival.is_intact for arrival in arrivals)
    assert len(arrivals) <= COUNT - hits // 2, "a checksum covers nearly all bits that can be flipped"


@contract("bandwidth", of_packets=True)
def bandwidth(bench: Bench, way: str) -> None:
    each_s = 0.01
    bench.inject("bandwidth", way, bits_per_second=(500 + HEADERS[way]) * 8 / each_s)
    arrivals, _ = bench.stream(way, lambda _: 100, 100, sizes=(500,))
    first = arrivals[0]
    assert numbers(arrivals) == list(range(100))
    assert all(
        arrival.arrived - first.sent >= (arrival.number + 1) * each_s - ROUNDING_S for arrival in arrivals
    )
    assert min((arrival.arrived - first.arrived) / arrival.number for arrival in arrivals[50:]) < 1.8 * each_s


@contract("mtu", of_packets=True)
def mtu(bench: Bench, way: str) -> None:
    bench.inject("mtu", way, mtu=1000 + HEADERS[way])
    arrivals, hits = bench.stream(way, lambda _: 10, 20, sizes=(1001, 1000))
    assert ([arrival.size for arrival in arrivals], hits) == ([1000] * 10, 10)


@contract("link-down")
def link_down(bench: Bench) -> None:
    def carriers() -> list[str]:
        files = "/sys/class/net/eth0/carrier", "/sys/class/net/eth1/carrier"
        return bench.sink.execute("cat", *files).text.split()

    bench.inject("link-down", containers=["sink"], networks=["app"])
    assert (carriers(), bench.counted()) == (["0", "1"], 1)
    lost = bench.send("hosts", 20)
    assert len(bench.arrivals(bench.send("containers", 20), 20)) == 20, (
        "a published port takes the other link"
    )
    bench.swarm.heal()
    assert carriers() == ["1", "1"]
    assert len(bench.arrivals(bench.send("hosts", 20), 20)) == 20
    assert bench.arrivals(lost, 0) == []


@contract("delay", of_packets=True)
def two_bandwidths_and_two_delays(bench: Bench, way: str) -> None:
    bits = (SIZE + HEADERS[way]) * 8
    bench.inject("bandwidth", way, bits_per_second=bits / 0.002)
    bench.inject("bandwidth", way, bits_per_second=bits / 0.001)
    bench.inject("delay", way, delay=0.1)
    bench.inject("delay", way, delay=0.01, jitter=0.002)
    arrivals, _ = bench.stream(way, lambda _: 200, 200)
    assert numbers(arrivals) == list(range(200))
    assert min(latencies(arrivals)) >= 0.002 + 0.001 + 0.1 + 0.008 - ROUNDING_S
    if bench.swarm.is_simulated:
        gaps = [later.arrived - earlier.arrived for earlier, later in pairwise(arrivals)]
        assert sum(gaps) / len(gaps) == pytest.approx(0.002, rel=0.05), "the narrower link sets the pace"


# -- nodes and their store ------------------------------------------------------------------------


@contract("slow-node")
def slow_node(bench: Bench) -> None:
    bench.inject("slow-node", on=["node-1"], delay=0.1)
    arrivals = bench.arrivals(bench.send("hosts", 50), 50)
    assert numbers(arrivals) == list(range(50))
    assert min(latencies(arrivals)) >= 0.1 - ROUNDING_S
    assert bench.seconds_to_create("slow-node") >= 0.2 - ROUNDING_S
    assert bench.counted() - bench.counted("own_hits") >= 50


@contract("store-slow")
def store_slow(bench: Bench) -> None:
    bench.inject("store-slow", on=["node-1"], delay=0.2)
    assert bench.seconds_to_create("store-slow") >= 0.4 - ROUNDING_S
    assert bench.counted() >= 2


@contract("store-unavailable")
def store_unavailable(bench: Bench) -> None:
    bench.inject("store-unavailable", on=["node-1"])
    with pytest.raises(shoal.Refused):
        bench.seconds_to_create("never")
    bench.swarm.heal()
    assert bench.counted() >= 1
    assert "never" not in bench.networks("node-2")

    def is_back() -> bool:
        try:
            bench.seconds_to_create("back")
        except shoal.Refused:
            return "back" in bench.networks("node-1")
        return True

    bench.swarm.wait_until(is_back)
    bench.swarm.wait_until(lambda: bool(bench.arrivals(bench.send("hosts", 5), 0)))


@contract("store-member-lost")
def store_member_lost(bench: Bench) -> None:
    """Neither store has a member to spare. tests/e2e/test_store_members.py loses one of three."""
    with pytest.raises(shoal.Refused, match="member"):
        bench.swarm.do("store-member-lost", member=2, seconds=1)


@contract("watch-stalled")
def watch_stalled(bench: Bench) -> None:
    bench.inject("watch-stalled", on=["node-2"])
    bench.seconds_to_create("news")
    bench.swarm.wait_until(lambda: bench.counted() > 0)
    with pytest.raises(shoal.Refused, match="its watch is stalled"):
        bench.networks("node-2")
    bench.swarm.heal()
    bench.swarm.wait_until(lambda: "news" in bench.networks("node-2"))


@contract("clock-skew")
def clock_skew(bench: Bench) -> None:
    before = float(bench.python("print(time.time())"))
    warning = bench.inject("clock-skew", containers=["source"], offset=3600, rate=2)
    begun = bench.swarm.now
    hours = round((float(bench.python("time.sleep(0.2); print(time.time())")) - before) / 3600)
    if bench.swarm.is_simulated:
        assert (hours, warning, bench.counted() > 0) == (1, "", True)
        assert bench.swarm.now - begun == pytest.approx(0.1, abs=0.02)
    else:
        assert (hours, bench.counted()) == (0, 0)
        assert "the clock of real programs stays right" in warning


@contract("disk")
def disk(bench: Bench) -> None:
    write = (
        "begun = time.time(); f = open('/f', 'wb', 0); f.write(b'x'); os.fsync(f); print(time.time() - begun)"
    )
    if not bench.swarm.is_simulated:
        with pytest.raises(shoal.Refused, match="disk"):
            bench.swarm.do("disk", container="source", full=True, seconds=60)
        return
    bench.swarm.do("disk", container="source", delay=0.5, seconds=60)
    assert float(bench.python(write)) == pytest.approx(0.5, abs=0.01)
    bench.swarm.do("disk", container="source", full=True, seconds=60)
    assert "No space left on device" in bench.python(write)


# -- names, ports and balancers -------------------------------------------------------------------


@contract("name-server-silent")
def name_server_silent(bench: Bench) -> None:
    ask = (
        "s = socket.socket(type=socket.SOCK_DGRAM); s.settimeout({})\n"
        "query = bytes.fromhex('000101000001000000000000') + b'\\4sink\\0\\0\\1\\0\\1'\n"
        "s.sendto(query, ('127.0.0.11', 53))\n"
        "print(socket.inet_ntoa(s.recv(512)[-4:]))"
    )
    assert bench.python(ask.format(30)) == bench.ways["hosts"][0]
    bench.inject("name-server-silent", on=["node-1"])
    assert "timed out" in bench.python(ask.format(0.5))
    bench.swarm.wait_until(lambda: bench.counted() == 1)


@contract("port-dead")
def port_dead(bench: Bench) -> None:
    bench.inject("port-dead", on=["node-2"])
    cut = bench.send("containers", 20)
    bench.swarm.wait_until(lambda: bench.counted() >= 20)
    assert len(bench.arrivals(bench.send("hosts", 20), 20)) == 20
    assert (bench.arrivals(cut, 0), bench.counted()) == ([], 20)


@contract("flows-kept")
def flows_kept(bench: Bench) -> None:
    published = bench.host, 9001
    old = bench.receiver("old", publish=["9001:9/udp"])
    bench.arrivals(bench.send(published, 5, source_port=5000), 1, old)
    bench.inject("flows-kept", on=["node-2"])
    old.kill()
    heir = bench.receiver("heir-of-its-address")
    new = bench.receiver("new", publish=["9001:9/udp"])
    stale = bench.send(published, 5, source_port=5000)
    bench.arrivals(bench.send(published, 5, source_port=5001), 1, new)
    assert bench.arrivals(stale, 1, heir)
    assert (bench.arrivals(stale, 0, new), bench.counted() > 0) == ([], True)


@contract("backends-kept")
def backends_kept(bench: Bench) -> None:
    def answers(timeout_s: float) -> int:
        connect = f"s = socket.socket(); s.settimeout({timeout_s}); print(s.connect_ex(('web', 80)))"
        return bench.python(f"for _ in range(2): {connect}").split().count("0")

    def states() -> list[str]:
        return [task["Status"]["State"] for task in bench.swarm.request("node-1", "GET", "/tasks")]

    service = {"image": "nginx", "replicas": 2, "network": "app", "stop_grace_period": 1}
    bench.swarm.do("create-service", name="web", service=service)
    bench.swarm.wait_until(lambda: states() == ["running"] * 2 and answers(5) == 2)
    bench.inject("backends-kept", on=["node-1"])
    bench.swarm.do("scale", service="web", replicas=1)
    bench.swarm.wait_until(lambda: states() == ["running"] and answers(1) == 1)
    assert bench.counted() > 0
    bench.swarm.heal()
    bench.swarm.wait_until(lambda: answers(5) == 2)


contract("lose-reply")(call_contracts.lose_reply)
for call_fault in call_contracts.EFFECTS:
    CONTRACTS[call_fault] = call_fault, partial(call_contracts.hit_second_call, step=call_fault)


# -- both engines ---------------------------------------------------------------------------------


def test_every_kind_of_fault_has_a_contract() -> None:
    steps = [
        step_type
        for step_type in get_args(model.AnyStep)
        if issubclass(step_type, FaultStep | model.DiskStep)
    ]
    assert {step.__struct_config__.tag for step in steps} == {step for step, _ in CONTRACTS.values()}


@pytest.fixture(scope="module")
def simulated() -> Iterator[Bench]:
    with shoal.simulated(nodes=2) as swarm:
        yield Bench(swarm)


@pytest.fixture(scope="module")
def live(namespaces, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bench]:
    need_command("crun", "crun")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SHOAL_HOME", str(tmp_path_factory.mktemp("faults")))
        with suppress(shoal.Undecided), shoal.live(nodes=2) as swarm:
            yield Bench(swarm)
            # One contract is that a wrong clock cannot act on a real program.
            assert [why for why in swarm.verdict().undecided if "clock of real programs" not in why] == []


def keeps(bench: Bench, case: str) -> None:
    try:
        CONTRACTS[case][1](bench)
    finally:
        bench.swarm.heal()


@pytest.mark.slow
@pytest.mark.parametrize("case", one_in(2, CONTRACTS))
def test_on_simulated_programs(jails, simulated: Bench, case: str) -> None:
    keeps(simulated, case)


@pytest.mark.long
@pytest.mark.parametrize("case", CONTRACTS)
def test_on_real_programs(live: Bench, case: str) -> None:
    keeps(live, case)


@pytest.mark.slow
@pytest.mark.parametrize(
    "case",
    sampled(
        bulk_tcp.CASES,
        "partition-hosts",
        "loss-hosts",
        "answer-containers",
        "lose-request-containers",
    ),
)
def test_bulk_tcp_of_simulated_programs(jails, simulated: Bench, case: str) -> None:
    bulk_tcp.upload_through(simulated, *bulk_tcp.CASES[case])


@pytest.mark.long
@pytest.mark.parametrize("case", bulk_tcp.CASES)
def test_bulk_tcp_of_real_programs(live: Bench, case: str) -> None:
    bulk_tcp.upload_through(live, *bulk_tcp.CASES[case])
