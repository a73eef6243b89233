"""Specs that are wrong in themselves: the engine's words for the first mistake."""

from typing import Any

import pytest

from shoal.node.api.parse_service import parse_service_spec
from shoal.node.errors import NodeError
from shoal.node.services.normal_form import normalize_service_spec
from shoal.node.services.templates import EXAMPLE, expand_template
from shoal.node.services.validate_service import is_valid_image_reference, validate_service
from tests.node.services.asking import published, service_body

FILE = {"Name": "f", "UID": "0", "GID": "0", "Mode": 0o444}
ONE, TWO = ({"SecretID": each, "SecretName": each, "File": FILE} for each in ("one", "two"))


def said(spec: dict[str, Any]) -> str:
    """What the engine says to a spec."""
    with pytest.raises(NodeError) as refused:
        validate_service(normalize_service_spec(parse_service_spec(spec)))
    return str(refused.value).removeprefix("rpc error: code = InvalidArgument desc = ")


@pytest.mark.parametrize(
    ("container", "message"),
    [
        ({"Image": ""}, "ContainerSpec: image reference must be provided"),
        (
            {"Healthcheck": {"Interval": 5}},
            "ContainerSpec: Interval in HealthConfig cannot be less than 1ms",
        ),
        ({"Healthcheck": {"Retries": -1}}, "ContainerSpec: Retries in HealthConfig cannot be negative"),
        ({"Secrets": [{"SecretID": "x"}]}, "malformed secret reference"),
        (
            {"Secrets": [{"SecretID": "x", "SecretName": "x"}]},
            "malformed secret reference, no target provided",
        ),
        (
            {"Secrets": [ONE, TWO]},
            "secret references 'one' and 'two' have a conflicting target: 'f'",
        ),
        (
            {"Env": ["A={{.Node.Foo}}"]},
            'expanding env failed: expanding env "A={{.Node.Foo}}": template: expansion:1:7: executing '
            '"expansion" at <.Node.Foo>: can\'t evaluate field Foo in type struct { ID string; Hostname '
            "string; Platform template.Platform }",
        ),
        ({"Image": 5}, "invalid JSON: Expected `str`, got `int` - at `$.TaskTemplate.ContainerSpec.Image`"),
    ],
)
def test_mistakes_in_a_container(container: dict[str, Any], message: str) -> None:
    spec = service_body("web")
    spec["TaskTemplate"]["ContainerSpec"] |= container
    assert said(spec) == message


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"Mode": {"Replicated": {"Replicas": -1}}}, "Number of replicas must be non-negative"),
        (
            {"Mode": {"Replicated": {"Replicas": 10**9}}},
            "a service can have 10000 tasks here, and this one wants 1000000000",
        ),
        (
            {"Mode": {"ReplicatedJob": {"MaxConcurrent": 1, "TotalCompletions": 10_001}}},
            "a service can have 10000 tasks here, and this one wants 10001",
        ),
        ({"Mode": {"Global": {}, "GlobalJob": {}}}, "must specify only one service mode"),
        ({"EndpointSpec": published(70_000)}, "EndpointSpec: 70000 is not a valid port"),
        ({"UpdateConfig": {"Monitor": -1}}, "TaskSpec: update-monitor cannot be negative"),
        ({"TaskTemplate": {}}, "mismatched Runtime and *Spec fields"),
        ({"Mode": {"Replicated": {"Replicas": 2**63}}}, f"invalid JSON: {2**63} is not a 64-bit integer"),
    ],
)
def test_mistakes_elsewhere(change: dict[str, Any], message: str) -> None:
    assert said(service_body("web", **change)) == message


@pytest.mark.parametrize(
    ("image", "is_one"),
    [
        ("nginx", True),
        ("traefik/whoami:v1.10", True),
        ("localhost:5000/a/b__c:x@sha256:" + "0" * 64, True),
        ("registry.example/Team", False),
        ("Nginx", False),
        ("nginx:", False),
        ("a//b", False),
        ("a" * 50_000 + "!", False),
    ],
)
def test_names_of_images(image: str, is_one: bool) -> None:
    assert is_valid_image_reference(image) is is_one


@pytest.mark.parametrize(
    ("text", "expanded"),
    [
        ("{{.Service.Name}}-{{ .Task.Slot }}", "servicename-1"),
        ('{{index .Service.Labels "zone"}}|', "|"),
        ("{{.Node.Platform.OS}} }}", "os }}"),
    ],
)
def test_templates(text: str, expanded: str) -> None:
    assert expand_template(text, EXAMPLE) == expanded
