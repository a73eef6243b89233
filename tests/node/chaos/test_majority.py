"""Which hosts keep a majority, compared with a search in the graph of the packets that pass."""

import random
from itertools import combinations

import pytest

from shoal.node.chaos.faults import Direction, TrafficAttributes
from shoal.node.chaos.kinds import Flows, Plane
from shoal.node.chaos.majority import SwarmLayout, hosts_without_majority
from shoal.node.edge.grpc.messages import fault_injection_to_protobuf, injection
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.injections import fault_injection_requests, scope_in_partition


def draw_step(rng, hosts):
    order = rng.sample(hosts, len(hosts))
    first, second = sorted(rng.sample(range(1, len(hosts) + 1), 2))
    near, far, rest = (*order[:first],), (*order[first:second],), (*order[second:],)
    direction = rng.choice(list(Direction))
    scope = rng.choice(
        [
            {"groups": (near, far)},
            {"groups": tuple(filter(None, (near, far, rest)))},
            {"groups": (near, far), "one_way": True},
            {"on": near[:1], "direction": direction},
            {"on": near[:2], "peers": far, "direction": direction},
            {"on": (*order,), "shape": "ring"},
            {"on": (*order,), "shape": "bridge"},
        ]
    )
    return PartitionStep(at=0, lasts=1, **scope)


def passing_pairs(requests, hosts):
    """Send a call each way through the filters that the hosts have got. This does not read the cuts."""

    def drops(node, direction, peer):
        call = TrafficAttributes(Plane.CONTROL, direction, peer, node=node)
        return any(host == node and request.scope.applies_to(call) for host, request in requests)

    arrives = {
        (a, b)
        for a in hosts
        for b in hosts
        if a == b or not (drops(a, Direction.OUTGOING, b) or drops(b, Direction.INCOMING, a))
    }
    return {(a, b) for a, b in arrives if (b, a) in arrives}


def served_hosts(pairs, hosts, layout):
    """Hold an election in every set of managers that is large enough."""
    site, alive = layout.sites, [host for host in hosts if host not in layout.dead]
    if site:
        steps = [(a, via) for a, via in pairs if via in alive and site[a] != site[via]]
        pairs = pairs | {
            (a, b) for a, via in steps for b, same in steps if via == same and site[a] != site[b]
        }
    voters = [host for host in alive if host in layout.managers]
    leaders = {
        candidate
        for quorum in combinations(voters, len(layout.managers) // 2 + 1)
        for candidate in quorum
        if all((candidate, voter) in pairs for voter in quorum)
    }
    return {host for host, leader in pairs if leader in leaders}


def test_generated_partitions_leave_the_hosts_that_an_election_leaves():
    outcomes = set()
    for seed in range(400):
        rng = random.Random(seed)
        hosts = [f"node-{number}" for number in range(1, rng.randint(4, 8) + 1)]
        layout = SwarmLayout(
            rng.sample(hosts, rng.randint(1, len(hosts))),
            {host: rng.choice("abc") for host in hosts} if rng.random() < 0.3 else {},
            rng.sample(hosts, rng.choice((0, 0, 1, 2))),
        )
        steps = [draw_step(rng, hosts) for _ in range(rng.randint(1, 3))]
        requests = [pair for step in steps for pair in fault_injection_requests(step, hosts, {})]
        served = served_hosts(passing_pairs(requests, hosts), hosts, layout)
        for host in hosts:  # each decides from what it has been sent
            own = [injection(fault_injection_to_protobuf(sent)) for node, sent in requests if node == host]
            cuts = [cut for request in own for cut in request.scope.cuts]
            assert (not hosts_without_majority([host], cuts, layout)) == (host in served), (seed, host)
            assert all(scope_in_partition(host, one.scope.cuts, hosts) == one.scope for one in own), seed
        outcomes.add("all" if len(served) == len(hosts) else "some" if served else "none")
    assert outcomes == {"all", "some", "none"}


@pytest.mark.parametrize(
    "narrower",
    [
        {"planes": (Plane.DATA, Plane.CABLE, Plane.CONTROL)},
        {"networks": ("app",)},
        {"ports": (2377,)},
        {"containers": ("web",)},
        {"flows": Flows.NEW},
        {"majority": False},
    ],
)
def test_a_narrower_partition_costs_no_majority(narrower):
    step = PartitionStep(at=0, lasts=1, on=("node-1",), **narrower)
    requests = fault_injection_requests(step, ["node-1", "node-2"], {"web": ["node-1"]})
    assert [(node, request.scope.cuts) for node, request in requests] == [("node-1", ())]
