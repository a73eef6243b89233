"""Users and faults at once leave a swarm whole: a short round of what tests/tools/nemesis does."""

import pytest

from tests.tools.defects.defects import DEFECTS
from tests.tools.nemesis.stress import StressPlan
from tests.tools.nemesis.worlds import live, simulated

pytestmark = pytest.mark.slow


@pytest.mark.long
def test_a_simulated_swarm_survives_the_stress_test() -> None:
    history = simulated(1, 4, StressPlan(10.0))
    assert history.found == []
    assert history.counts["user"] > 200
    assert history.counts["nemesis"] > 5


@pytest.mark.long
def test_the_stress_test_finds_a_planted_bug() -> None:
    with DEFECTS["watcher-stays"].plant():
        assert any("leaks: " in found for found in simulated(1, 4, StressPlan(6.0, users=3)).found)


@pytest.mark.release
async def test_a_live_cluster_survives_the_stress_test(
    tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path_factory.mktemp("lab")))
    # A machine that runs tests is sometimes slow.
    plan = StressPlan(5.0, users=3, nemeses=1, promised_s=60.0)
    history = await live(1, 3, plan)
    assert history.found == []
    assert history.counts["user"] > plan.users, "how many more depends on the machine"
