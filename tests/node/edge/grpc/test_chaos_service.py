"""Faults put into force, listed and healed over gRPC, as the bench does it."""

import asyncio

import grpc
import pytest

from shoal.node.chaos.faults import Direction, FaultInjectionRequest, IpProtocol, Scope
from shoal.node.chaos.impairments.agent import ClockSkew
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Flows, Mode, Plane
from shoal.node.chaos.table import FaultCount
from shoal.node.errors import Conflict, Failed, Forbidden, TimedOut, Unavailable
from shoal.node.model.container import ContainerRecord, ContainerSpec, ContainerState
from shoal.node.rpc.v1 import chaos_pb2, chaos_pb2_grpc
from tests.support.rpc_nodes import Bench
from tests.support.waiting import TIMEOUT_S

EVERYTHING = FaultInjectionRequest(
    Partition(Mode.REJECT),
    Scope(("node-2", "node-3"), Direction.INCOMING, (Plane.STORE, Plane.DATA)),
    30.0,
    "cut-1",
)


async def test_a_fault_is_injected_listed_and_healed(bench: Bench) -> None:
    assert await bench.client.inject_fault(EVERYTHING) == ("cut-1", "", False)
    (seen,) = await bench.client.list_active_faults()
    assert (seen.fault.kind, seen.fault.scope, seen.hits) == (EVERYTHING.kind, EVERYTHING.scope, 0)
    assert 29.0 < seen.remaining_s <= 30.0
    assert await bench.client.end_faults(["cut-1", "cut-2"]) == ("cut-1",)
    assert await bench.client.list_active_faults() == ()


@pytest.mark.parametrize(("raised", "received"), [(TimedOut, Unavailable), (Forbidden, Failed)])
async def test_an_error_without_its_own_status_code_keeps_its_message(bench, monkeypatch, raised, received):
    def refuse(*_):
        raise raised("not now")

    monkeypatch.setattr(type(bench.faults), "inject_fault", refuse)
    with pytest.raises(received, match=r"^not now$"):
        await bench.client.inject_fault(EVERYTHING)


async def test_a_heal_returns_when_the_kernel_has_ended_its_losses(bench: Bench) -> None:
    await bench.client.inject_fault(EVERYTHING)
    bench.faults.is_bypassed = True
    asyncio.get_running_loop().call_later(0.3, setattr, bench.faults, "is_bypassed", False)
    assert await bench.client.end_faults(["cut-1"]) == ("cut-1",)
    assert not bench.faults.is_bypassed


async def test_a_heal_fails_as_long_as_the_kernel_does_not_follow(bench: Bench, monkeypatch) -> None:
    monkeypatch.setattr("shoal.node.edge.grpc.chaos.IN_FORCE_S", 0.0)
    await bench.client.inject_fault(EVERYTHING)
    bench.faults.is_bypassed = True
    for _ in range(2):  # the second heal finds no fault in the table
        with pytest.raises(TimedOut, match="the kernel may still drop packets"):
            await bench.client.heal_all()
    bench.faults.is_bypassed = False
    assert await bench.client.heal_all() == ()


@pytest.mark.parametrize(
    "injection",
    [
        FaultInjectionRequest(Partition(), Scope(), 30.0, "hidden-1"),
        FaultInjectionRequest(Partition(flows=Flows.NEW), Scope(planes=(Plane.CABLE,)), 30.0),
    ],
)
async def test_a_fault_that_is_not_in_force_says_so(
    bench: Bench, monkeypatch, injection: FaultInjectionRequest
) -> None:
    monkeypatch.setattr("shoal.node.edge.grpc.chaos.IN_FORCE_S", 0.0)
    bench.faults.is_bypassed = True
    assert "the kernel still forwards" in (await bench.client.inject_fault(injection)).warning


async def test_the_counts_of_a_fault_outlast_it_and_those_of_a_hidden_one_stay_hidden(bench: Bench) -> None:
    await bench.client.inject_fault(EVERYTHING)
    await bench.client.inject_fault(FaultInjectionRequest(Partition(), Scope(), 30.0, "hidden-1"))
    assert await bench.client.fault_counts() == (FaultCount("cut-1", 0, 0, is_over=False, number=1),)
    await bench.client.end_faults(["cut-1", "hidden-1"])
    assert await bench.client.fault_counts() == (FaultCount("cut-1", 0, 0, is_over=True, number=1),)


async def test_a_node_names_a_fault_that_has_no_name(bench: Bench) -> None:
    first, *_ = await bench.client.inject_fault(FaultInjectionRequest(Partition(), Scope(), 30.0))
    second, *_ = await bench.client.inject_fault(FaultInjectionRequest(Partition(), Scope(), 30.0))
    assert len({first, second, ""}) == 3
    assert set(await bench.client.heal_all()) == {first, second}


async def test_what_makes_no_sense_is_refused_in_the_nodes_own_words(bench: Bench) -> None:
    await bench.client.inject_fault(EVERYTHING)
    with pytest.raises(Conflict, match="fault cut-1 is in force already"):
        await bench.client.inject_fault(EVERYTHING)


@pytest.mark.parametrize(
    ("request_message", "reason"),
    [
        (chaos_pb2.InjectRequest(duration_s=5), "kind"),
        (chaos_pb2.InjectRequest(duration_s=5, partition={"mode": 9}), "mode 9"),
        (chaos_pb2.InjectRequest(partition={}), "lasts"),
        (chaos_pb2.InjectRequest(duration_s=float("nan"), partition={}), "lasts"),
        (chaos_pb2.InjectRequest(duration_s=5, partition={}, scope={"direction": 9}), "direction 9"),
        (chaos_pb2.InjectRequest(duration_s=5, partition={}, scope={"planes": [0]}), "plane 0"),
        (chaos_pb2.InjectRequest(duration_s=5, partition={}, scope={"protocols": ["sctp"]}), "protocol sctp"),
        (chaos_pb2.InjectRequest(duration_s=5, partition={}, fault_id="x" * 17), "fault id"),
    ],
)
async def test_messages_that_no_client_of_ours_would_send_are_refused(
    bench: Bench, request_message: chaos_pb2.InjectRequest, reason: str
) -> None:
    async with grpc.aio.insecure_channel(bench.address) as channel:
        with pytest.raises(grpc.aio.AioRpcError) as refusal:
            await chaos_pb2_grpc.ChaosServiceStub(channel).Inject(request_message, timeout=TIMEOUT_S)
    assert refusal.value.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert reason in refusal.value.details()


async def test_what_is_left_out_of_a_message_has_the_meaning_that_the_contract_says(bench: Bench) -> None:
    async with grpc.aio.insecure_channel(bench.address) as channel:
        await chaos_pb2_grpc.ChaosServiceStub(channel).Inject(
            chaos_pb2.InjectRequest(duration_s=5, partition={}), timeout=5
        )
    (seen,) = await bench.client.list_active_faults()
    assert seen.fault.kind == Partition(Mode.DROP)
    assert seen.fault.scope == Scope((), Direction.BOTH, (Plane.DATA, Plane.CABLE, Plane.CONTROL))


async def test_a_node_that_is_cut_off_from_everything_still_hears_the_bench(bench: Bench) -> None:
    await bench.client.inject_fault(FaultInjectionRequest(Partition(), Scope(planes=Partition.planes), 30.0))
    assert (await bench.client.fetch_status()).name == "node-1"
    assert len(await bench.client.heal_all()) == 1


async def test_a_fault_of_containers_is_listed_as_it_was_asked_for(bench: Bench) -> None:
    scope = Scope(
        planes=(Plane.CONTAINERS,),
        containers=("web",),
        to=("db",),
        protocols=(IpProtocol.TCP,),
        ports=(5432,),
    )
    await bench.client.inject_fault(FaultInjectionRequest(Partition(), scope, 30.0))
    (seen,) = await bench.client.list_active_faults()
    assert seen.fault.scope == scope


async def test_a_clock_that_real_programs_do_not_use_is_told(bench: Bench) -> None:
    skew = FaultInjectionRequest(ClockSkew(offset_s=60.0), Scope(planes=(Plane.CLOCK,)), 30.0)
    assert (await bench.client.inject_fault(skew)).warning == ""
    bench.shown.containers = tuple(container(name, "crun") for name in ("web", "db"))
    assert (await bench.client.inject_fault(skew)).warning == (
        "the clock of real programs stays right: they use that of this machine (db, web)"
    )
    cut = FaultInjectionRequest(Partition(), Scope(), 30.0)
    assert (await bench.client.inject_fault(cut)).warning == "", "it reaches them"


def container(name: str, runtime: str) -> ContainerRecord:
    return ContainerRecord(
        id=name * 20,
        name=name,
        created="",
        spec=ContainerSpec(image="alpine"),
        image_id="",
        runtime=runtime,
        arguments=(),
        state=ContainerState(status="running"),
    )
