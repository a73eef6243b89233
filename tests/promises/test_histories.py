"""Recordings of earlier releases replay to the state that they had there. histories.py has made them."""

from contextlib import closing
from pathlib import Path

import pytest

from shoal.engines.simulator.cluster import recording
from shoal.engines.simulator.cluster.replay import replay
from shoal.node.model.container import IMPOSSIBLE_PIDS
from tests.promises.histories import User, stored
from tests.promises.test_stored_data import lost
from tests.support.choice import sampled

RELEASES = sorted(
    file.name.removeprefix("histories-").removesuffix(".json.xz")
    for file in Path(__file__).with_name("data").glob("histories-*.json.xz")
)
HISTORIES = {
    f"{name} of {release}": history for release in RELEASES for name, history in stored(release).items()
}
USUAL = [name for name in HISTORIES if name.endswith("0.3.0") or name.startswith(("link-local", "gateway"))]
"""The oldest recordings need the most rules of replay. CI replays all."""
NAMES_BY_RECORDING: dict[str, list[str]] = {}
"""Several releases have written the very same recording, which one replay checks for all of them."""
for name, history in HISTORIES.items():
    NAMES_BY_RECORDING.setdefault(history["recording"], []).append(name)
DISTINCT = [names[0] for names in NAMES_BY_RECORDING.values()]


def with_impossible_pids(shown):
    """Correct the PIDs of stubs, which up to 0.7.0 could name an unrelated process of the machine."""
    if isinstance(shown, list):
        return [with_impossible_pids(entry) for entry in shown]
    if not isinstance(shown, dict):
        return shown
    return {
        key: value + IMPOSSIBLE_PIDS
        if key in ("Pid", "PID") and 0 < value < IMPOSSIBLE_PIDS
        else with_impossible_pids(value)
        for key, value in shown.items()
    }


@pytest.mark.slow
@pytest.mark.parametrize("name", sampled(DISTINCT, *set(USUAL) & set(DISTINCT)))
def test_a_recording_replays_to_the_same_state(tmp_path, name):
    (file := tmp_path / "old").write_text(HISTORIES[name]["recording"])
    with closing(replay(*recording.read(file))) as simulation:
        state = User(simulation).state()
    for alike in NAMES_BY_RECORDING[HISTORIES[name]["recording"]]:
        assert list(lost(with_impossible_pids(HISTORIES[alike]["state"]), state)) == [], alike


@pytest.mark.slow
def test_new_requests_after_an_old_recording_get_todays_rules_and_replay_too(tmp_path):
    (tmp_path / "old").write_text(HISTORIES["other_answers of 0.3.0"]["recording"])
    initial, entries = recording.read(tmp_path / "old")
    with closing(replay(initial, entries)) as simulation:
        user = User(simulation)
        user.network("six", Driver="bridge", EnableIPv6=True)
        user.run(1, "later", "six")
        user.save(file := tmp_path / "new", initial)
        state = user.state()
    assert state["1/later"]["NetworkSettings"]["Networks"]["six"]["GlobalIPv6Address"]
    assert state["2/last"]["Id"] == HISTORIES["other_answers of 0.3.0"]["state"]["2/last"]["Id"]
    with closing(replay(*recording.read(file))) as simulation:
        assert User(simulation).state() == state
