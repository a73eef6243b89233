"""The kernel's totals reach the node's meter as the bytes that have been added since the last reading."""

from time import monotonic
from types import SimpleNamespace
from unittest.mock import Mock

from shoal.node.edge.fast_path.flow_counts import FastPathFlowReader


def growth(*readings: dict[str, int]) -> list[int]:
    """Return the bytes that each reading adds to one flow. A reading has the flow's total in each set."""
    meter, added = Mock(), []
    meter.add_fast_path_counts = lambda amounts, age_s: added.append(sum(amounts.values()))
    wires = SimpleNamespace(numbers={"veth1": 1}, ends={1: SimpleNamespace(port="web")})
    reader = FastPathFlowReader(meter, wires, Mock())
    for totals in readings:
        rows = [["arrived", "veth1", "10.0.1.3", "10.0.1.4", 0, 0, *total] for total in totals.items()]
        reader.apply_response({"counts": [monotonic(), rows]})
    return added


def test_a_flow_whose_counter_has_expired_is_counted_from_zero() -> None:
    assert growth(*({"after": total} for total in (1000, 1500, 1500, 200, 300))) == [1000, 500, 0, 200, 100]


def test_a_flow_goes_on_counting_when_a_delay_begins_and_ends() -> None:
    readings = {"after": 100}, {"delayed": 700, "after": 120}, {"delayed": 900, "after": 120}, {"after": 150}
    assert growth(*readings) == [100, 720, 200, 30]
