"""A seed makes few operations, ends once its failure is certain, and prints one finding."""

import itertools
import re

import pytest

from tests.shoal.engines.search.searches import REGISTER, SET, as_json, scenario_file, server, shoal

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]
LONG_CHAOS = [{"containers": ["db"], "until": "1m", "without": ["pause"]}]


@pytest.mark.long
def test_server_that_stays_down_ends_the_seed_with_one_finding(tmp_path):
    output = shoal("sim", scenario_file(tmp_path, "empty-pid", chaos=LONG_CHAOS), "--seed", 5).stdout
    (failed_at,) = re.findall(r"^failed at ([\d.]+) s: db did not come back", output, re.MULTILINE)
    lasted_s = re.search(r"^FAILED.* ([\d.]+) s\)", output, re.MULTILINE)[1]
    assert 30 < float(lasted_s) - float(failed_at) < 40
    assert "not decided" not in output
    assert "The run also had 1 unfinished check" in output
    assert not re.search("[0-9a-f]{64}", output)


@pytest.mark.long
def test_server_that_comes_back_within_settle_gets_its_other_faults(tmp_path):
    result = as_json(
        "sim", scenario_file(tmp_path, "slow-lock", chaos=[{"containers": ["db"], "until": "5s"}])
    )
    assert result["passed"]
    assert any(fault["at"] > 20 and fault["hits"] for fault in result["faults"])


@pytest.mark.long
def test_wrong_answer_ends_the_faults(tmp_path):
    file = scenario_file(tmp_path, "stale", traffic=[REGISTER], chaos=LONG_CHAOS, settle="2s")
    result = as_json("sim", file, "--seed", 1)
    assert result["verdict"] == "failed"
    assert result["lasted_s"] < 30


def operations_of(tmp_path, **keys):
    containers = {"db": server(), "other": {"on": "node-1"}}
    chaos = [{"containers": ["other"], "do": ["pause"], "until": "5s"}]
    file = scenario_file(
        tmp_path, containers=containers, traffic=[SET | {"clients": 4} | keys], chaos=chaos, lasts="5s"
    )
    operations = as_json("sim", file, "--seed", 1)["workloads"][0]["operations"]
    return [operation for operation in operations if 1 <= operation["began"] < 5]


@pytest.mark.long
def test_default_rate_is_low_and_has_concurrent_operations(tmp_path):
    operations = operations_of(tmp_path)
    assert 30 < len(operations) < 70
    assert sum(later["began"] <= earlier["ended"] for earlier, later in itertools.pairwise(operations)) > 3


@pytest.mark.long
def test_named_rate_is_kept(tmp_path):
    assert len(operations_of(tmp_path, every="50ms")) == pytest.approx(320, abs=4)


@pytest.mark.parametrize(("start_s", "waits"), [(5.4, [2, 7.4]), (0, [2, 2, 3, 4])])
@pytest.mark.long
def test_restarted_client_gets_only_the_time_that_its_start_needs(tmp_path, start_s, waits):
    program = f"""
import os, sys, time
time.sleep({start_s})
for line in sys.stdin:
    if not os.path.exists("/tmp/deaf"):
        print("OK" if "add" in line else "", flush=True)
"""
    deafen = {"at": "12s", "do": "exec", "container": "db", "command": ["touch", "/tmp/deaf"]}
    traffic = [SET | {"client": ["python", "-c", program], "every": "500ms"}]
    file = scenario_file(tmp_path, traffic=traffic, chaos=[], timeline=[deafen], lasts="25s", settle="1s")
    operations = as_json("sim", file)["workloads"][0]["operations"]
    lost = [round(call["ended"] - call["began"], 1) for call in operations if call["outcome"] == "unknown"]
    assert lost[: len(waits)] == waits
