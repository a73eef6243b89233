"""Each ready client performs each of its models and consistencies against a real cluster."""

from __future__ import annotations

import itertools
import json
import os
import subprocess
import sys

import pytest
import yaml

from shoal.scenario.schema.systems import SYSTEMS
from tests.tools.real_bugs.table import BUGS, SCENARIOS

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


@pytest.mark.parametrize("system", SYSTEMS)
def test_all_workloads_pass_and_go_on_after_a_kill(system, tmp_path, further_ids, crun, fuse):
    control = BUGS["mariadb-g-single" if system == "mariadb" else f"{system}-right"]
    file, offers = SCENARIOS / control.scenario, SYSTEMS[system]
    scenario = yaml.safe_load(file.read_text())
    members = list(scenario["data"])
    options = [{"model": model} for model in offers.models]
    options += [{"model": "set", "consistency": weaker} for weaker in offers.consistencies[1:]]
    for entry in options:
        entry |= {"system": system, "from": members, "clients": 3 if entry["model"] == "list-append" else 1}
    scenario |= {
        "compose": str(file.with_name("compose.yaml")),
        "traffic": options,
        "chaos": [],
        "timeline": [
            {"at": "6s", "do": "kill", "container": members[-1], "for": "1s"},
            {"at": "8s", "do": "wait", "until": "write"},
        ],
        "lasts": "12s",
        "settle": "90s",
    }
    (tmp_path / "all.yaml").write_text(json.dumps(scenario))

    command = [sys.executable, "-m", "shoal", "play", tmp_path / "all.yaml", "--json"]
    played = subprocess.run(
        command, env=os.environ | control.fixed.variables(), capture_output=True, text=True
    )

    assert played.stdout, played.stderr
    (tmp_path / "result.json").write_text(played.stdout)
    result = json.loads(played.stdout)
    assert not [failure["text"] for failure in result["failures"]] + result["undecided"]
    assert "Traceback" not in played.stderr
    for workload, member in itertools.product(result["workloads"], members):
        own = [call for call in workload["operations"] if call["container"] == member]
        assert (own[-1]["phase"], own[-1]["outcome"]) == ("final", "ok"), "followers do the final read, too"
        if member == members[-1]:
            assert any(call["outcome"] == "failed" for call in own), "a dead server gets no request"
