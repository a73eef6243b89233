"""`--on` spreads submissions and seeds over a Dask cluster."""

import subprocess
import time
from pathlib import Path

import pytest

from shoal.engines.search.pools.dask_pool import dask_executor
from shoal.engines.simulator.explore import explore
from shoal.scenario.files.load import load
from shoal.testbed.interface import Unsupported
from tests.shoal.course.dask_cluster import dask_cluster
from tests.shoal.course.handing_in import GRADE, answer, contents, grade, hand_in

pytestmark = pytest.mark.slow
SIM = ("shoal", "sim", str(Path(__file__).parents[3] / "examples" / "partition.yaml"), "--seeds", "4")


@pytest.mark.release
def test_a_machine_that_dies_loses_no_grade(tmp_path: Path) -> None:
    hand_in(tmp_path, {f"s{number}": answer("11", f"s{number}", "only in memory") for number in range(6)})
    with dask_cluster(tmp_path) as (address, workers):
        with subprocess.Popen([*GRADE, "11", "class", "--on", address], cwd=tmp_path) as grader:
            while grader.poll() is None and not any(tmp_path.glob("grades/*/grade.json")):
                time.sleep(0.02)
            workers[0].kill()
        assert grader.returncode == 0
        assert "4 seeds passed" in subprocess.check_output([*SIM, "--on", address], text=True)
    grade(tmp_path, "11", "--out", "here")
    assert contents(tmp_path / "grades") == contents(tmp_path / "here")


@pytest.mark.long
def test_a_worker_without_the_project_fails_no_seed(tmp_path: Path) -> None:
    """The folder is removed once the scenario is read, so the workers find none."""
    (tmp_path / "app").mkdir()
    file = tmp_path / "scenario.yaml"
    file.write_text("nodes: 1\ncontainers: {db: {on: node-1, files: app, command: [sleep, '9']}}\n")
    scenario = load(file)
    (tmp_path / "app").rmdir()
    with (
        dask_cluster(tmp_path) as (address, _),
        dask_executor(address, insecure=False) as machines,
        pytest.raises(
            Unsupported, match=rf"the worker on \S+ has no folder {tmp_path}/app: copy yours there"
        ),
    ):
        list(explore(scenario, range(2), machines=machines))


@pytest.mark.long
@pytest.mark.parametrize(("scheme", "error"), [("tcp", "needs --insecure"), ("tls", "has no certificates")])
def test_a_scheduler_needs_certificates(scheme: str, error: str) -> None:
    refused = subprocess.run([*SIM, "--on", f"{scheme}://127.0.0.1:1"], capture_output=True, text=True)
    assert (refused.returncode, error in refused.stderr) == (2, True), refused.stderr
