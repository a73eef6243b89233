"""The contract that every fault of containers' traffic gets by itself: a large upload passes through it."""

import json
import math

import msgspec

from shoal.node.chaos.impairments.packet_fault import PacketFault, SelectiveFault
from shoal.node.chaos.kinds import Plane
from shoal.scenario.schema.call_fault_steps import CallFaultStep
from shoal.scenario.schema.step import FaultStep
from tests.contract.fault_bench import PROBE, Bench
from tests.contract.fault_probe import UPLOAD_BYTES
from tests.support.fault_examples import EXAMPLES
from tests.support.fault_tables import table_with, treat

PLANE_OF_WAY = {"hosts": Plane.DATA, "containers": Plane.CONTAINERS}
STALL_S = 2
"""A fault is healed this long after its first hit, because it may stop the upload."""
CASES: dict[str, tuple[FaultStep, str]] = {
    f"{step.__struct_config__.tag}-{way}": (step, way)
    for step in reversed(EXAMPLES)  # the first example of a step replaces the others
    for way, plane in PLANE_OF_WAY.items()
    if plane in step.to_impairment().planes and not step.only_planes
}


def keys_of(step: FaultStep) -> dict:
    """Return the step's own keys, without those that select its traffic."""
    keys = {
        name: value
        for name, value in msgspec.structs.asdict(step).items()
        if name not in (*CallFaultStep.__struct_fields__, "spared")
    }
    return keys | {"request": "POST"} if isinstance(step, CallFaultStep) else keys


def upload_through(bench: Bench, step: FaultStep, way: str) -> None:
    swarm, kind, tag = bench.swarm, step.to_impairment(), step.__struct_config__.tag

    def outcome() -> str:
        lines = [line.text for line in bench.source.logs if line.text.startswith(f"{tag}-{way}: ")]
        return lines[0].split()[-1] if lines else ""

    bench.inject(tag, way, **keys_of(step))
    try:
        bench.source.execute(*PROBE, "upload", json.dumps((bench.ways[way], f"{tag}-{way}")))
        swarm.wait_until(lambda: bench.counted() > 0)
        heal_at = swarm.now + STALL_S
        swarm.wait_until(lambda: bool(outcome()) or swarm.now > heal_at)
        ended_under_fault = bool(outcome())
    finally:
        swarm.heal()
    swarm.wait_until(lambda: bool(outcome()))
    may_break = kind.breaks_connections and not isinstance(kind, PacketFault)
    assert outcome() == "intact" or (may_break and outcome() == "broken")
    counts = bench.counts()
    if isinstance(kind, PacketFault) and ended_under_fault:
        assert counts["matched"] >= UPLOAD_BYTES / 1500, "each segment must meet the fault"
    if isinstance(kind, SelectiveFault):
        expected = share_of_hits(kind) * counts["matched"]
        assert abs(counts["hits"] - expected) <= 5 * math.sqrt(expected) + 1


def share_of_hits(kind: SelectiveFault) -> float:
    """Return which share of single packets a fault hits."""
    table = table_with(kind)
    for _ in range(10_000):
        treat(table, bytes(1000))
    (counts,) = table.fault_counts(1.0)
    return counts.hits / counts.matched
