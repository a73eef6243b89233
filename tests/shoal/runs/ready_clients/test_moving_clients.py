"""The clients of a causal workload also test a store that replicates only now and then."""

import random
from types import SimpleNamespace

import pytest

from shoal.runs.workload.client import Client
from shoal.runs.workload.moving import MovingClient, MovingClients
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload_models.causal import CausalModel

REPLICAS = "r1", "r2", "r3"


@pytest.mark.parametrize("seed", range(30))
@pytest.mark.parametrize(("lag", "is_covered"), [(60, True), (10_000, False)])
def test_a_store_is_undecided_only_if_it_never_serves_a_foreign_token(seed, lag, is_covered) -> None:
    """A token names a replica and a time. Other replicas accept it ``lag`` operations later."""
    model, rng = CausalModel(random.Random(seed), keys=3), random.Random(seed)

    def create(name: str, replica: str) -> Client:
        return Client(name, replica, {"": SimpleNamespace(token=None, first_token=None, close=lambda: None)})

    shared = MovingClients(model, REPLICAS, rng)
    clients, history = [MovingClient(home, shared, create) for home in REPLICAS * 2], []
    for now in range(240):
        moving = clients[now % len(clients)]
        client, request = moving.client, moving.choose_request()
        origin, issued = client.program.token or (client.container, now)
        is_served = origin == client.container or now - issued >= lag
        has_token = is_served and (request.function == "write" or now % 4)  # other reads find no value
        if has_token:
            client.program.token = client.container, now
        operation = OperationResult(
            client=client.name,
            function=request.function,
            kind=request.function,
            key=request.key,
            argument=now,
            result=0 if has_token else None,
            began=now,
            ended=now,
            outcome="ok" if is_served else "failed",
            container=client.container,
        )
        history.append(model.record_outcome(operation, is_refused=False))
        moving.move_after(operation)
    assert (not model.insufficient_coverage_reasons(history)) == is_covered
