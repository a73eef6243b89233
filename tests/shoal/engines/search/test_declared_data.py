"""A container with `data` gets power failures, crash points and kills, or the summary says why not."""

import pytest

from tests.shoal.engines.search.searches import as_json, scenario_file, server, shoal

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]
ROLE = {"role": {"containers": ["db"], "command": ["echo", "leader"]}}
C_LIBRARY = """
import ctypes, time
libc = ctypes.CDLL(None)
file = libc.open(b"/data/pages", 0o2101, 0o600)
while True:
    libc.write(file, b"x", 1), libc.fsync(file), time.sleep(0.5)
"""


@pytest.mark.parametrize(
    "keys",
    [
        {"chaos": [{"containers": ["db"], "until": "4s"}]},
        {"chaos": [{"nodes": ["node-1"], "until": "4s"}]},
        {
            "chaos": [{"containers": ["role=leader"], "without": ["partition", "one-way"]}],
            "watch": ROLE,
        },
    ],
    ids=["container", "host", "role"],
)
@pytest.mark.long
def test_right_store_survives_every_kind_of_crash(tmp_path, keys):
    search = as_json("sim", scenario_file(tmp_path, **keys), "--seeds", "0,5")["search"]
    assert search["verdicts"] == {"passed": 2, "failed": 0, "undecided": 0}
    assert {"kill", "power-failure", "crash-point"} <= set(search["coverage"]["effective_kinds"])
    assert search["coverage"]["untried"] == []


@pytest.mark.long
def test_sweep_hits_both_sides_of_each_disk_call(tmp_path):
    calls = ["create /data/log.new", "write /data/log.new", "sync /data/log.new", "rename /data/log"]
    calls += ["sync /data", "write /data/log", "sync /data/log"]
    hit = as_json("sim", scenario_file(tmp_path), "--seed", 5)["coverage"]["hit_points"]
    assert {f"{when} {call}" for call in calls for when in ("before", "after")} <= set(hit)


@pytest.mark.long
def test_missing_sync_is_found_and_shrunk_in_the_simulator(tmp_path):
    output = shoal("sim", scenario_file(tmp_path, "no-sync", settle="2s"), "--seeds", 8, "--shrink").stdout
    assert "the power failure of db undid a write to log" in output
    assert "very first start" not in output
    again = shoal(*output.split("Play it: ")[1].split("\n")[0].split()[1:])
    assert (again.returncode, "played in the simulator" in again.stdout) == (1, True)


@pytest.mark.release
def test_file_that_is_rewritten_in_place_is_lost_at_a_crash_point(tmp_path):
    result = as_json("sim", scenario_file(tmp_path, "rewrite-in-place"), "--seed", 5)
    assert "just after truncate 1 of /data/log" in result["failures"][0]["text"]


@pytest.mark.parametrize(
    ("other", "targets", "reason"),
    [
        (server(), ["db"], "other has `data`, but gets no power failures or crash points"),
        ({"on": "node-1", "data": "/data"}, ["db", "other"], "only the disk calls of Python programs"),
        (
            server() | {"command": ["python", "-c", C_LIBRARY]},
            ["db", "other"],
            "a C library writes to /data",
        ),
    ],
    ids=["no target", "stub", "C library"],
)
@pytest.mark.long
def test_first_lines_name_the_faults_that_cannot_happen(tmp_path, other, targets, reason):
    chaos = [{"containers": targets, "until": "4s"}]
    file = scenario_file(tmp_path, containers={"db": server(), "other": other}, chaos=chaos)
    counts, second_line, *_ = shoal("sim", file, "--seeds", 1).stdout.splitlines()
    # A power failure that was only a kill decides nothing. The other container is no target of one.
    assert counts.startswith("0 seeds passed, 0 failed" if "other" in targets else "1 seeds passed")
    assert second_line.startswith("Not tried: ")
    assert reason in second_line


@pytest.mark.long
def test_only_some_seeds_lose_the_files_of_the_first_start(tmp_path):
    chaos = [{"containers": ["db"], "until": "3s"}]
    file = scenario_file(tmp_path, "unsynced-id", chaos=chaos, settle="2s")
    result = as_json("sim", file, "--seeds", "0-2,8", "--keep-going")
    (failure,) = result["search"]["failures"]
    assert set(failure["seeds"]) <= {0, 8}
    text = result["failures"][0]["text"]
    assert "It needs a power failure just after the very first start, which had not synced /data/id." in text
    assert as_json("sim", file, "--seed", result["seed"], "--accept", failure["id"])["passed"]
