"""The floor plan of ARCHITECTURE.md is executed: import-linter's contracts and ruff's bans.

Both are shown to bite: the contracts on a copy of the house that has no content but one bad import for
each of them, the bans on a sample that uses everything that is banned.
"""

import ast
import json
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.slow

ROOT = Path(__file__).resolve().parents[2]
SETTINGS = tomllib.loads((ROOT / "pyproject.toml").read_text())
CONTRACTS = {contract["id"]: contract for contract in SETTINGS["tool"]["importlinter"]["contracts"]}
BANNED = SETTINGS["tool"]["ruff"]["lint"]["flake8-tidy-imports"]["banned-api"]

BAD_IMPORTS = {
    "layers": {
        "kvstore/store.py": "import shoal.node.errors",
        "node/wire/bad.py": "import shoal.node.state.keys",
    },
    "engines": {
        "shoal/engines/search/bad.py": "import shoal.engines.live.play",
        "shoal/engines/engine.py": "import shoal.engines.guest.experiment",
    },
    "trial": {"shoal/trial/judge/bad.py": "import shoal.trial.stage.stage"},
    "trial-entry": {"shoal/cli/bad.py": "import shoal.trial.runner"},
    "database-drivers": {"shoal/runs/bad.py": "import shoal.databases.drivers.redis"},
    "database-records": {"shoal/runs/worse.py": "import shoal.databases.records.redis"},
    "shim": {"shoal/engines/simulator/worse.py": "import shoal.engines.simulator.shim.threads"},
    "shim-alone": {"shoal/engines/simulator/shim/bad.py": "import shoal.node.errors"},
    "live": {"shoal/cluster/live/bad.py": "import shoal.engines.simulator.loop"},
    "circles": {"node/stack/udp.py": "import shoal.node.stack.icmp"},  # which imports it, below
    "worlds": {
        "node/edge/bad.py": "import shoal.engines.simulator.loop",
        "shoal/engines/simulator/bad.py": "import shoal.node.edge",
    },
    "drivers": {"node/drivers/null.py": "import shoal.node.drivers.bridge"},
    "synchronous": {"node/datapath/bad.py": "import asyncio", "node/dns/bad.py": "from asyncio import Queue"},
    "transports": {"node/networks/bad.py": "import grpc", "node/api/bad.py": "import socket"},
    "generated": {"node/api/worse.py": "import shoal.node.rpc.v1"},
}


def lint_imports(folder: Path) -> subprocess.CompletedProcess[str]:
    """import-linter on the packages in ``folder``, with our contracts."""
    command = [
        Path(sys.executable).parent / "lint-imports",
        "--no-cache",
        "--no-logo",
        "--config",
        ROOT / "pyproject.toml",
    ]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=TIMEOUT_S)


def test_every_part_has_its_floor() -> None:
    floors = {
        part.strip("() ")
        for layer in CONTRACTS["layers"]["layers"]
        for part in layer.replace("|", ":").split(":")
    }
    parts = {
        f"{package}.{entry.stem}"
        for package in ("shoal", "shoal.node")
        for entry in (ROOT / package.replace(".", "/")).iterdir()
        if (entry / "__init__.py").exists() or (entry.suffix == ".py" and not entry.stem.startswith("__"))
    }
    beside = {"shoal.node", "shoal.node.rpc"}
    assert parts - floors == beside, "generated code has a contract of its own, all else a layer"


@pytest.mark.parametrize("package", ["node", "kvstore"])
def test_imports_within_a_linked_package_are_relative(package):
    absolute = [
        f"{path.relative_to(ROOT)}:{statement.lineno}"
        for path in (ROOT / package).rglob("*.py")
        if not path.is_relative_to(ROOT / "node" / "rpc")
        for statement in ast.walk(ast.parse(path.read_text()))
        if isinstance(statement, ast.Import | ast.ImportFrom)
        and re.search(rf"\bshoal(\.| import ){package}\b", ast.unparse(statement))
    ]
    assert absolute == []


def test_every_driver_is_kept_apart() -> None:
    drivers = {
        f"shoal.node.drivers.{path.stem}"
        for path in (ROOT / "node" / "drivers").glob("*.py")
        if path.stem != "base" and re.search(r"^class \w+Driver\b", path.read_text(), re.MULTILINE)
    }
    assert drivers == set(CONTRACTS["drivers"]["modules"])


@pytest.fixture(scope="module")
def house(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Every module of the house, empty."""
    folder = tmp_path_factory.mktemp("house")
    for package in ("kvstore", "node", "shoal"):
        for module in (ROOT / package).rglob("*.py"):
            empty = folder / module.relative_to(ROOT)
            empty.parent.mkdir(parents=True, exist_ok=True)
            empty.touch()
    for link in ("shoal/kvstore", "shoal/node"):
        (folder / link).symlink_to((ROOT / link).readlink())
    return folder


@pytest.mark.parametrize("contract", CONTRACTS)
def test_a_bad_import_breaks_its_contract(house: Path, contract: str) -> None:
    name = CONTRACTS[contract]["name"]
    (house / "node/stack/icmp.py").write_text("import shoal.node.stack.udp\n")
    for path, line in BAD_IMPORTS[contract].items():
        existed = (house / path).exists()
        (house / path).write_text(line + "\n")
        outcome = lint_imports(house)
        assert f"{name} BROKEN" in outcome.stdout, f"{line} in {path}:\n{outcome.stdout}{outcome.stderr}"
        if existed:
            (house / path).write_text("")
        else:
            (house / path).unlink()
    assert f"{name} KEPT" in lint_imports(house).stdout


def banned_in(path: str) -> list[str]:
    """What ruff says of a file at ``path`` that uses every banned name: one message for each."""
    modules = sorted({name.rpartition(".")[0].partition(".")[0] for name in BANNED})
    sample = "\n".join([*(f"import {module}" for module in modules), *BANNED, ""])
    command = [sys.executable, "-m", "ruff", "check", "--select", "TID251", "--output-format", "json"]
    outcome = subprocess.run(
        [*command, "--stdin-filename", path, "-"],
        cwd=ROOT,
        input=sample,
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
    )
    return [finding["message"] for finding in json.loads(outcome.stdout)]


@pytest.mark.parametrize("path", ["node/networks/sample.py", "node/datapath/sample.py", "kvstore/sample.py"])
def test_time_and_chance_are_given(path: str) -> None:
    messages = banned_in(path)
    assert len(messages) == len(BANNED)
    assert all(any(f"`{name}`" in message for message in messages) for name in BANNED)


@pytest.mark.parametrize("path", ["node/edge/sample.py", "shoal/cluster/sample.py"])
def test_the_real_world_has_clocks(path: str) -> None:
    assert banned_in(path) == []
