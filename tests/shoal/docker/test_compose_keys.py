"""Each key of the Compose specification is honoured, or refused by name."""

import json
import re
import sys
from pathlib import Path

import pytest

from shoal.docker.compose.program import keys
from shoal.docker.compose.program.refusals import describe_unsupported_keys
from shoal.docker.compose.project import DeployableComposeProject
from shoal.scenario.files.load import parse

NEWEST_COMPOSE = Path(sys.executable).with_name("docker-compose")
MANUAL = Path(__file__).parents[3] / "docs/reference/experiments/compose-projects.md"


@pytest.fixture(scope="module")
def paths():
    """The path of each key in the schema that the newest Compose validates with."""
    program = NEWEST_COMPOSE.read_bytes()
    for found in re.finditer(rb'\{\s*"\$schema"', program):
        text = program[found.start() : found.start() + 1_000_000].decode(errors="replace")
        if "compose" in text[:300].lower():
            schema = json.JSONDecoder().raw_decode(text)[0]
            return set(keys_in(schema, schema, ()))
    pytest.fail(f"{NEWEST_COMPOSE} has no schema")


def keys_in(schema, part, path):
    if "$ref" in part:
        _, section, name = part["$ref"].split("/")
        yield from keys_in(schema, schema[section][name], path)
    for inner in (*part.get("oneOf", ()), *part.get("anyOf", ()), *part.get("allOf", ()), part.get("items")):
        if isinstance(inner, dict):
            yield from keys_in(schema, inner, path)
    for key, inner in part.get("properties", {}).items():
        yield *path, key
        yield from keys_in(schema, inner, (*path, key))
    for inner in (*part.get("patternProperties", {}).values(), part.get("additionalProperties")):
        if isinstance(inner, dict):
            yield from keys_in(schema, inner, (*path, keys.ANY))


def listed(table=keys.PROJECT, path=()):
    for key, support in table.items():
        if key != keys.ANY:
            yield (*path, key), support
        if isinstance(support, dict):
            yield from listed(support, (*path, key))


def project_with(path):
    value = "set"
    for key in reversed(path):
        value = {"web" if key == keys.ANY else key: value}
    return value


def test_each_key_of_the_schema_is_classified_and_no_other(paths):
    assert len(paths) > 400
    table = dict(listed())
    refused = [path for path, support in table.items() if isinstance(support, keys.Refused)]
    unclassified = {
        path for path in paths - table.keys() if not any(path[: len(one)] == one for one in refused)
    }
    assert sorted(map(".".join, unclassified)) == [], "add them to shoal/docker/compose/program/keys.py"
    assert sorted(map(".".join, table.keys() - paths)) == []


def test_each_key_is_accepted_or_refused_by_its_name(paths):
    table = dict(listed())
    for path in paths:
        starts = (path[:length] for length in range(1, len(path) + 1))
        refused = [start for start in starts if isinstance(table.get(start), keys.Refused)]
        messages = list(keys.describe_refused_keys(project_with(path)))
        assert [f"{refused[0][-1]}, which" in message for message in messages] == [True] * len(refused), path


def test_an_unknown_key_is_refused_at_every_depth_and_an_extension_is_not():
    for path, support in [((), keys.PROJECT), *listed()]:
        if isinstance(support, dict):
            inner = (*path, keys.ANY) if keys.ANY in support else path
            (message,) = keys.describe_refused_keys(project_with((*inner, "novelty")))
            assert "novelty, which this version of Shoal does not know" in message
            assert not list(keys.describe_refused_keys(project_with((*inner, "x-mine"))))


def test_the_manual_names_each_key_that_is_not_simply_honoured():
    words = set(re.findall(r"\w+", " ".join(re.findall(r"`[^`\n]+`", MANUAL.read_text()))))
    special = {
        path
        for path, support in listed()
        if support is keys.Support.INERT or isinstance(support, keys.Refused)
    }
    whole = {"develop", "credential_spec", "update_config", "rollback_config", "generic_resources"}
    assert whole | {path[-1] for path in special if whole.isdisjoint(path)} <= words


@pytest.mark.parametrize(
    ("service", "words"),
    [
        ({"volumes": [{"type": "image", "source": "busybox", "target": "/t"}]}, "type: image"),
        ({"volumes": [{"type": "npipe", "source": "p", "target": "/t"}]}, "type: npipe"),
        ({"volumes": [{"type": "bind", "target": "/t", "bind": {"recursive": "writable"}}]}, "recursive"),
        ({"ipc": "service:db"}, "ipc: service:db"),
        ({"build": {"dockerfile_inline": "FROM a"}}, "dockerfile_inline, which needs BuildKit"),
        ({"sysctls": {"vm.max_map_count": "1"}}, "sysctls"),
        ({"cap_add": ["FLY"]}, "cap_add"),
        ({"cgroup": "host"}, "cgroup"),
        ({"isolation": "hyperv"}, "isolation"),
        ({"security_opt": ["apparmor:mine"]}, "security_opt"),
        ({"stop_signal": "SIGNOPE"}, "stop_signal"),
        ({"tmpfs": ["/t:colour=red"]}, "tmpfs"),
        ({"ulimits": {"files": 1}}, "ulimits"),
        ({"ulimits": {"nofile": {"soft": 9, "hard": 5}}}, "soft limit of nofile"),
        ({"mem_limit": "512"}, "Minimum memory limit"),
        ({"memswap_limit": "7000000", "deploy": {"resources": {"limits": {"memory": "8000000"}}}}, "swap"),
        ({"cpus": 0.5, "cpu_quota": 5000}, "cannot both be set"),
        ({"extra_hosts": ["a=[::1]", "b:host-gateway", "c=::1", "db=elsewhere"]}, '"elsewhere"'),
        ({"hostname": "h" * 65}, "hostname"),
        ({"mac_address": "02:42"}, "mac_address"),
        ({"networks": {"n": {"interface_name": "a-very-long-name"}}}, "interface_name"),
        ({"networks": {"n": {"link_local_ips": ["10.0.0.1"]}}}, "link local"),
        ({"volumes": [{"type": "volume", "target": "/t", "volume": {"subpath": "a"}}]}, "Subpath"),
        ({"restart": "sometimes"}, "restart"),
        ({"dns": ["dns.example"]}, "dns"),
        ({"healthcheck": {"test": ["CMD", "true"], "interval": "500µs"}}, "healthcheck"),
        ({"devices": [{"source": "/dev/fuse", "permissions": "r"}]}, "devices"),
        ({"network_mode": "service:db", "hostname": "mine"}, "hostname"),
        ({"read_only": True, "configs": [{"source": "inline"}]}, "read_only"),
        ({"pre_start": [{"cap_add": ["FLY"]}]}, "pre_start hook of web cannot start with its cap_add"),
    ],
)
def test_a_value_with_which_no_host_starts_the_service_is_refused(service, words):
    model = {"services": {"web": service, "db": {}}, "configs": {"inline": {"content": "text"}}}
    (message,) = describe_unsupported_keys(model)
    assert words in message


@pytest.mark.parametrize(
    ("network", "words"),
    [
        ({"driver": "weave"}, "driver weave"),
        ({"enable_ipv4": False}, "enable_ipv4"),
        ({"ipam": {"config": [{"subnet": "10.9.0.0/24", "aux_addresses": {"a": "10.8.0.1"}}]}}, "auxiliary"),
        ({"ipam": {"config": [{"subnet": "10.9.0.0/24"}, {"subnet": "10.8.0.0/24"}]}}, "several subnets"),
    ],
)
def test_a_network_that_no_host_creates_is_refused(network, words):
    model = {"name": "shop", "services": {"web": {"networks": {"n": None}}}, "networks": {"n": network}}
    ((_, message),) = DeployableComposeProject(model, {}).find_scenario_errors(parse("title: t\nnodes: 3"))
    assert words in message
