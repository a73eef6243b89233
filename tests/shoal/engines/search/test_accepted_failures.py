"""--accept takes a search past one known failure, and past no other."""

import pytest

from tests.shoal.engines.search.searches import as_json, scenario_file, shoal

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]
SWEEP = "--seed", 5
SHORT_CHAOS = [{"containers": ["db"], "until": "4s"}]


@pytest.fixture(scope="module")
def empty_pid(tmp_path_factory):
    file = scenario_file(tmp_path_factory.mktemp("pid"), "empty-pid")
    return as_json("sim", file, *SWEEP)["failures"][0]["id"]


@pytest.mark.long
def test_search_reaches_the_other_crash_points_and_counts_what_it_accepts(tmp_path, empty_pid):
    result = as_json("sim", scenario_file(tmp_path, "empty-pid"), "--seeds", "5-5", "--accept", empty_pid)
    search = result["search"]
    assert search["verdicts"]["passed"] == 1
    assert "after rename /data/log" in search["coverage"]["hit_points"]
    assert [(entry["id"], entry["count"] >= 1) for entry in search["accepted"]] == [(empty_pid, True)]
    assert result["workloads"][0]["lost"] == 0


@pytest.mark.long
def test_loss_behind_an_accepted_failure_is_found_and_replays(tmp_path, empty_pid):
    file = scenario_file(tmp_path, "empty-pid", "rewrite-in-place")
    output = shoal("sim", file, "--seeds", "5-5", "--accept", empty_pid).stdout
    assert "just after truncate 1 of /data/log" in output.split("The cause: ")[1]
    again = as_json(*output.split("Play it again: ")[1].split("\n")[0].split()[1:])
    assert again["failures"][0]["text"] in output


@pytest.mark.long
def test_id_hides_no_other_refusal_with_the_same_last_line(tmp_path, empty_pid):
    result = as_json(
        "sim", scenario_file(tmp_path, "empty-pid", "empty-starts"), *SWEEP, "--accept", empty_pid
    )
    assert result["verdict"] == "failed"
    assert result["failures"][0]["id"].startswith("exit:db:")
    assert result["failures"][0]["id"] != empty_pid


@pytest.mark.long
def test_seed_that_cannot_get_past_the_failure_is_undecided(tmp_path, empty_pid):
    timeline = [
        {"at": "1s", "do": "exec", "container": "db", "command": ["python", "-c", "open('/data/pid', 'w')"]},
        {"at": "2s", "do": "kill", "container": "db", "for": "1s"},
    ]
    file = scenario_file(tmp_path, "empty-pid", chaos=[], timeline=timeline)
    done = shoal("sim", file, "--accept", empty_pid)
    assert done.returncode == 3
    assert f"the accepted failure {empty_pid} has left nothing to judge" in done.stdout
    assert "give it `restart: always`" not in done.stdout


@pytest.fixture(scope="module")
def unsynced(tmp_path_factory):
    """The scenario of a store that does not sync, and the id of its failure."""
    folder = tmp_path_factory.mktemp("unsynced")
    file = scenario_file(folder, "no-sync", installed=False, settle="2s", chaos=SHORT_CHAOS)
    return file, as_json("sim", file)["failures"][0]["id"]


@pytest.mark.long
def test_accepted_wrong_answer_waives_its_check(unsynced):
    file, identity = unsynced
    done = shoal("sim", file, "--accept", identity, "--accept", "exit:db:00000000")
    assert done.returncode == 0
    assert f"waived by --accept {identity}" in done.stdout
    assert "Accepted, but not seen: exit:db:00000000" in done.stdout


@pytest.mark.long
def test_accepted_loss_in_a_power_failure_excuses_no_loss_after_a_kill(tmp_path, unsynced):
    after_a_kill = shoal(
        "sim", scenario_file(tmp_path, "rewrite-in-place", settle="2s"), *SWEEP, "--accept", unsynced[1]
    )
    assert after_a_kill.returncode == 1


@pytest.mark.parametrize(
    ("rule", "known", "further", "verdict"),
    [
        ({"printed": "ERROR", "at_most": 0}, "ERROR cold cache 1", "ERROR cold cache 2", "passed"),
        ({"printed": "ERROR", "at_most": 0}, "ERROR cold cache", "ERROR data lost", "failed"),
        ({"model": "register"}, '{"end": 7}', "", "undecided"),
    ],
)
@pytest.mark.long
def test_accepted_rule_hides_nothing_else(tmp_path, rule, known, further, verdict):
    def printing(text):
        containers = {"app": {"on": "node-1", "command": ["echo", text]}}
        return scenario_file(tmp_path, containers=containers, traffic=[], chaos=[], judge=[rule], lasts="1s")

    identity = as_json("sim", printing(known))["failures"][0]["id"]
    assert as_json("sim", printing(f"{known}\n{further}"), "--accept", identity)["verdict"] == verdict


@pytest.mark.parametrize("command", ["sim", "play"])
@pytest.mark.long
def test_text_that_is_no_id_is_refused(tmp_path, command):
    done = shoal(command, scenario_file(tmp_path), "--accept", "exit:db")
    assert (done.returncode, '"exit:db" is no id of a failure' in done.stderr) == (2, True)
