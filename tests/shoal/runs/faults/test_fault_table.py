"""The commands and descriptions of faults follow from the rows of fault_steps.py."""

import pytest

from shoal.node.chaos.faults import Fault
from shoal.node.chaos.table import ActiveFault
from shoal.scenario.files.load import parse
from shoal.scenario.schema import fault_text
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.fault_steps import FAULT_STEPS
from shoal.scenario.schema.injections import fault_injection_requests
from shoal.scenario.schema.step import FaultStep, with_default_id
from tests.support.fault_examples import examples_of, step_of


@pytest.mark.parametrize("row", [row for row in FAULT_STEPS if row.command])
def test_each_example_gives_a_step_of_its_row(row: type[FaultStep]) -> None:
    assert examples_of(row)
    for step in examples_of(row):
        assert type(step) is row
        step.to_impairment()


@pytest.mark.parametrize(
    ("line", "keys", "text"),
    [
        ("reorder 25%", "reorder, rate: 0.25", "25% of packets are reordered (held for 10ms)"),
        ("loss 5% --burst 8", "loss, rate: 0.05, burst: 8", "5% of packets are lost in bursts of 8"),
        ("delay 1s --jitter 2ms", "delay, delay: 1s, jitter: 2ms", "traffic is delayed by 1s +/- 2ms"),
        (
            "bandwidth 2mbit",
            "bandwidth, bits_per_second: 2000000",
            "traffic is limited to 2 Mbit/s (queue of 262144 bytes)",
        ),
        ("flows", "flows-kept", "connection tracking keeps removed containers"),
    ],
)
def test_command_file_and_node_agree(line: str, keys: str, text: str) -> None:
    step = step_of(f"{line} --on node-1")
    (read,) = parse(f"title: t\ntimeline: [{{at: 0s, for: 30s, on: [node-1], do: {keys}}}]").timeline
    assert read == with_default_id(step, 0)
    assert describe_step(step) == f"{text} on node-1 for 30s"
    ((_, injection),) = fault_injection_requests(step, ["node-1", "node-2"], {})
    seen = ActiveFault(Fault("a", injection.kind, injection.scope, 0.0, 30.0), 30.0, 0)
    assert fault_text.describe_active_fault(seen).startswith(f"{text} (")
