"""Scenario files: what is right is read, what is wrong is reported with its line and column."""

import json
import re
import resource
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from shoal.cli.commands.scenario import list_steps
from shoal.scenario.files.compose_files import is_compose_project
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.files.located_yaml import parse_yaml
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.json_schema import schema
from shoal.scenario.schema.model import ExpectStep

GOOD = """\
title: Two hosts part
nodes: 3
networks:
  app: {driver: overlay, subnet: 10.5.0.0/24}
containers:
  web:   {on: node-1, network: app, image: nginx}
  probe: {on: node-3, network: app}
traffic:
  - {from: probe, to: web, every: 500ms}
timeline:
  - at: 5s
    do: partition
    groups: [[node-1, node-2], [node-3]]
    planes: [data]
    for: 1m
  - {at: 6s, do: expect, from: probe, to: web, reachable: false}
"""


def test_a_good_file_is_read() -> None:
    scenario = parse(GOOD)
    assert scenario.containers["web"].image == "nginx"
    assert scenario.traffic == (ScenarioTraffic(source="probe", to="web", every=0.5),)  # type: ignore[arg-type]
    cut, look = scenario.timeline
    assert isinstance(cut, PartitionStep)
    assert cut.lasts == 60.0
    assert isinstance(look, ExpectStep)
    assert look.reachable is False


@pytest.mark.parametrize(
    ("old", "new", "place", "reason"),
    [
        ("title: Two hosts part\n", "", (1, 1), "title"),
        ("nodes: 3", "nodes: three", (2, 1), "a whole number is expected"),
        ("nodes: 3", "nodes: 0", (2, 1), "1 to 1000 hosts"),
        ("nodes: 3", "nodes: 3\nnodes: 4", (3, 1), 'duplicate key "nodes"'),
        (
            "driver: overlay",
            "drivers: overlay",
            (4, 9),
            '"drivers" means nothing here: did you mean "driver"?',
        ),
        ("on: node-1", "on: node-9", (6, 11), 'no host "node-9"'),
        ("network: app, image", "network: apx, image", (6, 23), 'no network "apx"'),
        ("every: 500ms", "every: 500", (9, 28), '"500" is no time'),
        ("every: 500ms", "every: 0s", (9, 28), "traffic comes every"),
        ("do: partition", "do: partitoin", (12, 5), 'did you mean "partition"?'),
        ("at: 5s", "at: -5s", (11, 5), "nothing happens before the start"),
        ("at: 5s", "at: 7s", (16, 6), "the timeline goes forward"),
        ("[node-3]]", "[node-2]]", (11, 5), "more than one group"),
        ("[node-3]]", "[node-4]]", (13, 33), 'no host "node-4"'),
        ("planes: [data]", "planes: [clock]", (11, 5), "makes no sense on the clock plane"),
        ("planes: [data]", "planes: [dta]", (14, 14), 'did you mean "data"?'),
        ("for: 1m", "for: 2h", (11, 5), "at most 3600 seconds"),
        ("from: probe, to: web, reachable: false", "from: probe, to: web", (16, 5), "expects nothing"),
        ("to: web, reachable", "reachable", (16, 5), "add to"),
        ("reachable: false}", "reachable: false", (17, 1), "invalid YAML"),
        ("do: partition", "do: explode", (12, 5), "write one of partition, loss, delay"),
        ("planes: [data]", "between: [data]", (14, 5), "write one of at, id, for, on, peers"),
        ("planes: [data]", "planes: data", (14, 5), "a list is expected here, as in [one, two]"),
        ("for: 1m", "id: a", (11, 5), '"for" is missing here'),
        ("title: Two", "title: !!python/object:os.system Two", (1, 8), "cannot be read"),
    ],
)
def test_a_wrong_file_is_reported_with_its_place(
    old: str, new: str, place: tuple[int, int], reason: str
) -> None:
    assert old in GOOD
    with pytest.raises(ScenarioError) as raised:
        parse(GOOD.replace(old, new, 1), "x.yaml")
    assert reason in str(raised.value)
    line, column = place
    assert str(raised.value).startswith(f"x.yaml, line {line}, "), str(raised.value)
    if column > 1:
        assert f"column {column}:" in str(raised.value), str(raised.value)


@pytest.mark.parametrize(
    "text", ["", "[]", "- a", "42", "a: &x [*x]", "\x00", "a: " + "[" * 50, "? [a]\n: b"]
)
def test_what_is_no_scenario_is_refused(text: str) -> None:
    with pytest.raises(ScenarioError):
        parse(text)


HUGE = [
    "a: " * 1_000 + "b",
    "a: " + "[" * 5_000 + "]" * 5_000,
    "- " * 5_000 + "a",
    "a: " + "{a: " * 100_000,
    "title: x\nnodes: " + "9" * 5_000,
    "title: x\nnodes: 1e999",
    "title: x\nnodes: .nan",
    "a: &a [x, x, x, x, x, x, x, x, x, x]\n"
    + "".join(
        f"{b}: &{b} [{', '.join([f'*{a}'] * 10)}]\n" for a, b in zip("abcdefg", "bcdefgh", strict=True)
    ),
    "- a\n" * 200_000,
    f"{'k' * 100_000}: 1",
    "title: x\nnodes: " + "x" * 100_000,
]


@pytest.mark.timeout(30)
@pytest.mark.parametrize("text", HUGE, ids=lambda text: text[:20])
@pytest.mark.long
def test_a_file_that_is_too_much_is_refused_in_a_short_message(text: str) -> None:
    with pytest.raises(ScenarioError) as raised:
        parse(text)
    assert len(str(raised.value)) < 500


@pytest.mark.parametrize(
    ("written", "value"),
    [
        ("yes", "yes"), ("No", "No"), ("on", "on"), ("off", "off"), ("true", True), ("FALSE", False),
        ("~", None), ("", None), ("1:30", "1:30"), (":".join(["1"] * 9_999), ":".join(["1"] * 9_999)),
        ("017", 17), ("0o17", 15), ("0x1F", 31), ("0b11", "0b11"), ("1_000", "1_000"), ("-7", -7),
        ("1e3", 1000.0), (".5", 0.5), ("2024-01-01", "2024-01-01"), ("'5'", "5"), ("!!str 5", "5"),
        ('"\\u0041"', "A"), ("=", "="),
    ],
)  # fmt: skip
def test_values_are_what_yaml_1_2_says(written: str, value: object) -> None:
    read_back, _ = parse_yaml(f"a: {written}", "x.yaml")
    assert read_back == {"a": value}
    assert type(read_back["a"]) is type(value)


def test_what_is_written_is_read_as_it_was() -> None:
    for text in (
        "0o17",
        "1e3",
        "yes",
        "1:30",
        "017",
        "~",
        "",
        "null",
        "0b1",
        "=",
        "2024-01-01",
        "5",
        "a: b",
        "#",
    ):
        scenario = msgspec.structs.replace(parse(GOOD), title=text or "x", about=text)
        assert parse(scenario_to_yaml(scenario)) == scenario


def test_a_file_that_is_not_there_or_too_big_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError, match="there is no such file"):
        load(tmp_path / "none.yaml")
    (tmp_path / "big.yaml").write_text("#" * (2 << 20))
    with pytest.raises(ScenarioError, match="at most"):
        load(tmp_path / "big.yaml")


def test_a_file_without_an_end_is_read_no_further_than_its_bound() -> None:
    """Else it takes all memory of the machine."""
    soft, hard = resource.getrlimit(resource.RLIMIT_AS)
    in_use = int(Path("/proc/self/statm").read_text().split()[0]) * resource.getpagesize()
    resource.setrlimit(resource.RLIMIT_AS, (in_use + (256 << 20), hard))
    try:
        with pytest.raises(ScenarioError, match="at most"):
            load(Path("/dev/zero"))
    finally:
        resource.setrlimit(resource.RLIMIT_AS, (soft, hard))


def test_killing_the_dead_and_starting_the_living_are_contradictions() -> None:
    for steps, reason in (
        ("  - {at: 7s, do: kill, node: node-2}\n  - {at: 8s, do: kill, node: node-2}\n", "is down"),
        ("  - {at: 7s, do: start, node: node-2}\n", "is not down"),
        (
            "  - {at: 7s, do: pause, node: node-2, for: 5s}\n  - {at: 8s, do: kill, node: node-2}\n",
            "is frozen or down until 12 s",
        ),
    ):
        with pytest.raises(ScenarioError, match=reason):
            parse(GOOD + steps)


@pytest.mark.long
def test_there_is_a_json_schema() -> None:
    text = json.dumps(schema())
    assert "partition" in text
    assert "250ms" in text


def test_every_step_and_its_keys_are_listed() -> None:
    shown = CliRunner().invoke(list_steps, env={"COLUMNS": "200"}).stdout
    assert re.search(r"^loss +rate \[burst\] +Drops packets", shown, re.MULTILINE), shown
    assert re.search(
        r"^pause +for \[node\] \[container\] \[nodes\] \[containers\] \[pick\] \[optional\] +Freezes a host",
        shown,
        re.MULTILINE,
    ), shown
    assert "also need `for`, and can have\non, peers," in shown
    listed = json.loads(CliRunner().invoke(list_steps, ["--json"]).stdout)
    assert {step["name"] for step in listed} >= {"partition", "kill", "run", "expect"}
    assert not [step["name"] for step in listed if not step["sentence"].endswith(".")]


@pytest.mark.parametrize("key", ["nodes: 1", "lasts: 2s", "containers: {probe: {on: node-1}}"])
def test_a_scenario_with_services_is_not_taken_for_a_compose_file(key: str, tmp_path: Path) -> None:
    file = tmp_path / "web.yaml"
    file.write_text(f"services: {{web: {{image: nginx}}}}\n{key}\n")
    assert not is_compose_project(file)
    assert list(load(file).services) == ["web"]


def test_a_compose_file_is_not_taken_for_a_wrong_scenario() -> None:
    with pytest.raises(ScenarioError, match=r'is a Compose file: .*"compose: \./compose\.yaml"'):
        load(Path(__file__).parents[3] / "examples/project/compose.yaml")
