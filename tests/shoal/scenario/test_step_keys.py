"""The functions that read a key of any step know every kind of step that has the key."""

from typing import get_args

import pytest
from msgspec.structs import fields

from shoal.scenario.schema import model, roles, step_keys
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.scenario.schema.services import ScenarioService

FIELDS = {kind: fields(kind) for kind in get_args(model.AnyStep)}
READERS = {
    "container": step_keys.container_of,
    "node": step_keys.node_of,
    "service": step_keys.service_of,
    "name": step_keys.name_of,
    "source": step_keys.source_of,
    "fails": step_keys.expected_error_of,
    "point": step_keys.crash_point_of,
    "optional": step_keys.is_optional,
    "lasts": model.fault_duration_of,
}
DEFINITIONS = ScenarioContainer, ScenarioService
"""A key of these types defines a new object, and names no existing one."""


@pytest.mark.parametrize("key", READERS)
def test_a_key_is_read_from_exactly_the_steps_that_have_it(key):
    for kind, own in FIELDS.items():
        step = kind(**{field.name: 1 for field in own if field.required or field.name == key})
        has_key = any(field.name == key and field.type not in DEFINITIONS for field in own)
        assert bool(READERS[key](step)) == has_key, kind.__name__


@pytest.mark.parametrize(
    ("keys", "name"), [("container containers to source", "db"), ("node nodes on peers groups", "node-2")]
)
def test_a_role_is_resolved_in_every_key_that_names_a_container_or_node(keys, name):
    for kind, own in FIELDS.items():
        required = {field.name: 1 for field in own if field.required}
        for key in {field.name for field in own if field.type not in DEFINITIONS} & set(keys.split()):
            step = kind(**required | {key: "role=master"})
            assert roles.roles_of(step) == ["role=master"], (kind.__name__, key)
            resolved = roles.with_resolved_roles(step, {"role=master": ("db", "node-2")})
            assert resolved == kind(**required | {key: name})
