"""Placement constraints, as users write them."""

import pytest

from shoal.node.model.member import NodeRecord
from shoal.node.services.constraints import meets_constraints, parse

NODE = NodeRecord(
    id="n1abc",
    name="node-1",
    role="worker",
    created="2026-01-01T00:00:00Z",
    lan_address="192.168.65.2",
    labels={"Zone": "a"},
)


@pytest.mark.parametrize(
    ("constraint", "expected"),
    [
        ("node.id == N1ABC", True),
        ("node.hostname==node-1", True),
        ("node.hostname!=node-1", False),
        ("node.role==worker", True),
        ("NODE.ROLE==Worker", True),
        ("node.ip==192.168.65.0/24", True),
        ("node.ip!=192.168.65.2", False),
        ("node.ip==somewhere", False),
        ("node.platform.os==linux", True),
        ("node.platform.arch==amd64", False),
        ("node.labels.Zone==a", True),
        ("node.labels.zone==a", False),
        ("node.labels.disk!=ssd", True),
        ("engine.labels.disk==ssd", False),
        ("node.foo==1", False),
        ("node.foo!=1", False),
    ],
)
def test_a_node_meets_a_constraint_or_not(constraint: str, expected: bool) -> None:
    assert meets_constraints(NODE, [constraint]) == expected


@pytest.mark.parametrize(
    ("constraint", "message"),
    [
        ("node.role=manager", "constraint expected one operator from ==, !="),
        ("node.role==a,b", "value 'a,b' is invalid"),
        ("1x==a", "key '1x' is invalid"),
    ],
)
def test_a_wrong_constraint_is_refused_in_the_engine_s_words(constraint: str, message: str) -> None:
    with pytest.raises(ValueError, match=message.replace(",", r"\,")) as refusal:
        parse(constraint)
    assert str(refusal.value) == message
