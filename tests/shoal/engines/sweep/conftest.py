"""Each test gets a folder with a small sweep."""

import tempfile
from pathlib import Path

import pytest

from tests.shoal.engines.sweep.sweeps import SCENARIO


@pytest.fixture(autouse=True)
def _in_folder_with_a_sweep(monkeypatch):
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        monkeypatch.chdir(name)
        monkeypatch.setenv("SHOAL_HOME", f"{name}/home")
        Path("eval.yaml").write_text(SCENARIO)
        yield


@pytest.fixture
def without_plots(monkeypatch):
    """Drawing takes longer than all runs of a small sweep."""

    def write(tables, *_):
        (tables.folder / "report.html").write_text("the page")

    monkeypatch.setattr("shoal.report.sweep_page.write_sweep_page", write)
    monkeypatch.setattr("shoal.engines.sweep.outcome.write_sweep_page", write)


@pytest.fixture
def played(monkeypatch, without_plots):
    """Play the simulator's runs in this process, and list their seeds."""
    seeds = []

    def play_seeds(play, jobs):
        for job in jobs:
            seeds.append(job.blank.seed)
            yield play(job)

    monkeypatch.setattr("shoal.engines.sweep.simulator_player.play_seeds", play_seeds)
    return seeds
