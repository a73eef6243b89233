"""What the last release promised still works. docs/contributing/release.md tells how to renew the list."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import shoal.judge
from shoal.judge.isolation.anomalies import Anomaly
from shoal.scenario.results.workload_result import AnomalyResult
from tests.promises.baseline import BASELINE, broken, read, renew, write
from tests.promises.returned import returned
from tests.promises.surface import TAUGHT

ROOT = Path(__file__).parents[2]


def changes(checkout, part, folder):
    file = folder / f"{part}.yaml"
    command = [sys.executable, "-m", "tests.promises.baseline", checkout, file, part]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return list(broken(read(BASELINE)[part], read(file)[part]))


@pytest.mark.slow
@pytest.mark.parametrize(
    "part",
    # The doctor fetches the programs of images that this machine lacks.
    ["declared", "returned", "simulated", "live", "labs", "doctor"],
)
@pytest.mark.long
def test_nothing_of_the_last_release_is_gone(part, tmp_path):
    assert changes(ROOT, part, tmp_path) == [], "keep the old name as an alias"


def test_methods_that_only_the_release_0_5_lacked_are_back():
    assert {
        ("shoal", "play", "workloads", "operations", "judged"),
        ("shoal", "play", "guest", "difference", "()", "wanted", "#1"),
        ("shoal", "play", "workloads", "anomalies", "of", "()", "level"),
    } <= set(returned({}))


@pytest.mark.parametrize(("level", "is_forbidden"), [("serializable", True), ("read-committed", False)])
def test_an_anomaly_takes_one_level_or_several(level, is_forbidden):
    skew = Anomaly("G2-item", "write skew", ())
    result = AnomalyResult.of(skew, levels=[level])
    assert result.is_forbidden == is_forbidden
    assert AnomalyResult.of(skew, level) == AnomalyResult.of(skew, level=level) == result


def test_the_baseline_has_the_fields_of_every_command_with_json():
    def with_json(tree, words=()):
        for name, inner in tree.items():
            yield from [" ".join(words)] if name == "--json" else with_json(inner, (*words, name))

    baseline = read(BASELINE)
    commands = set(with_json(baseline.pop("declared")["commands"]))
    assert {"status", "chaos store lose"} <= commands
    assert commands - {command for part in baseline.values() for command in part} == set(), "see outputs.py"


def test_the_surface_has_all_that_the_documentation_imports():
    pages = "".join(page.read_text() for page in (ROOT / "README.md", *ROOT.glob("docs/**/*.md")))
    imports = re.findall(r"^(?:>>> )?from (shoal\S*) import (.*)", pages, re.M)
    python = read(BASELINE)["declared"]["python"]
    known = {(module, name) for module, names in python.items() for name in names}
    known |= {(module, chain.partition(".")[0]) for module, chains in TAUGHT.items() for chain in chains}
    known |= {(module.__name__, name) for module in (shoal, shoal.judge) for name in module.__all__}
    taught = {(module, name) for module, names in imports for name in names.split(", ")}
    assert taught
    assert taught - known == set(), "add them to TAUGHT in surface.py"


def test_what_counts_as_a_break(tmp_path):
    before = {"up": {"--a": {"flag": {}}, "--b": {"required": {}}, "--c": {"= 1": {}}, "--d": {}}}
    write(tmp_path / "one.yaml", before)
    assert read(tmp_path / "one.yaml") == before
    more = {"up": before["up"] | {"--b": {}, "--e": {"flag": {}}}, "new": {"--f": {"required": {}}}}
    assert list(broken(before, more)) == []
    worse = {"up": {"--b": {}, "--c": {"= 2": {}}, "--d": {"required": {}}, "--e": {"required": {}}}}
    assert list(broken(before, worse)) == [
        "up / --a is gone",
        "up / --e is new, and required",
        "up / --c / = 1 is gone",
        "up / --d / is required now",
    ]


def test_a_release_can_add_promises_but_not_drop_any(tmp_path):
    file = tmp_path / "surface.yaml"
    renew(file, {"up": {"--a": {}}})
    renew(file, {"up": {"--a": {}, "--b": {}}})
    with pytest.raises(SystemExit, match="up / --a is gone"):
        renew(file, {"up": {"--b": {}}})
    assert read(file) == {"up": {"--a": {}, "--b": {}}}


@pytest.mark.slow
@pytest.mark.long
def test_planted_breaks_are_found_and_moved_modules_are_not(tmp_path):
    copy = tmp_path / "copy"
    for name in ("shoal", "docs"):
        shutil.copytree(ROOT / name, copy / name, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(ROOT / "pyproject.toml", copy)
    (copy / "shoal/course").rename(copy / "shoal/teaching")
    edits = {
        "shoal.course": "shoal.teaching",
        '"--no-swarm"': '"--alone", "no_swarm"',
        "def wait_until(": "def await_until(",
        '"/networks/prune"': '"/networks/clean"',
        '"SHOAL_HOME"': '"SHOAL_PLACE"',
        "describe_replay_mismatch": "describe_mismatch",
        "bridge_macs": "macs",
        "    aim: str": "    goal: str",
    }
    for file in copy.rglob("*.py"):
        text = file.read_text()
        for old, new in edits.items():
            text = text.replace(old, new)
        file.write_text(text)
    assert changes(copy, "declared", tmp_path) == [
        "commands / up / --no-swarm is gone",
        "files / lab.yaml / aim is gone",
        "python / shoal / Swarm / wait_until is gone",
        "routes / http / POST / /networks/prune is gone",
        "settings / flags / --bridge-macs is gone",
        "settings / keys / bridge_macs is gone",
        "settings / variables / SHOAL_NODE_BRIDGE_MACS is gone",
        "variables / SHOAL_HOME is gone",
    ]
    assert changes(copy, "returned", tmp_path) == ["shoal / play / guest / describe_replay_mismatch is gone"]
