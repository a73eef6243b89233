"""The tests of a user run on a live cluster, too: pytest --shoal-live."""

from pathlib import Path

import pytest

pytestmark = [pytest.mark.long, pytest.mark.alone]  # a busy machine makes the failed seed undecided

pytest_plugins = ["pytester"]

STORY = """
    import pytest

    @pytest.mark.swarm(nodes=1)
    def test_restart(swarm):
        program = "import time; print('ready'); time.sleep(99)"
        server = swarm.run("clock", "python", "-c", program, image="python")
        server.wait_for_log("ready")
        server.restart()
        server.wait_for_log("ready")
        server.kill()
        assert (server.wait(), swarm.is_simulated) == (137, False)
        assert swarm.seed == 0
"""


def test_a_test_runs_on_a_live_cluster(pytester: pytest.Pytester, lab_home: Path) -> None:
    pytester.makepyfile(STORY)
    told = pytester.runpytest_subprocess("--shoal-live", "--shoal-seeds", "0-1")
    told.assert_outcomes(passed=1, failed=1)
    told.stdout.fnmatch_lines(
        ["* s  clock  ready", "Play it again: pytest *::test_restart --shoal-seeds 1-1 --shoal-live"]
    )
