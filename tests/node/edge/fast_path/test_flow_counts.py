"""The kernel's totals reach the node's meter as the bytes that have been added since the last reading."""

from time import monotonic
from types import SimpleNamespace
from unittest.mock import Mock

from shoal.node.edge.fast_path.flow_counts import FastPathFlowReader


def test_a_flow_whose_counter_has_expired_is_counted_from_zero() -> None:
    meter, added = Mock(), []
    meter.add_fast_path_counts = lambda amounts, age_s: added.append(sum(amounts.values()))
    wires = SimpleNamespace(numbers={"veth1": 1}, ends={1: SimpleNamespace(port="web")})
    reader = FastPathFlowReader(meter, wires, Mock())
    for total in (1000, 1500, 1500, 200, 300):
        row = ["arrived", "veth1", "10.0.1.3", "10.0.1.4", 0, 0, total]
        reader.apply_response({"counts": [monotonic(), [row]]})
    assert added == [1000, 500, 0, 200, 100]
