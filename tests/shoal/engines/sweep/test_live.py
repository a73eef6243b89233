"""A live sweep shares its cluster while that is clean, and never plots a run that Shoal has distorted."""

import subprocess
from pathlib import Path

import click
import pytest
from msgspec.structs import replace

from shoal.cluster import lifecycle
from shoal.cluster.record import ClusterError, cluster_names, require_running_cluster
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.engines.live.reused_cluster import ReusedCluster
from shoal.engines.simulator.play import play
from shoal.judge.verdict import Finding
from shoal.scenario.files.load import parse
from shoal.scenario.results.outcomes import Claim
from tests.shoal.course.dask_cluster import dask_cluster
from tests.shoal.engines.sweep.sweeps import rows, run

SWEEP = "play eval.yaml --vary every=250ms --keep results"
LATE = "packets came 40 ms late"
VARIED_LINK = """
vary: {round_trip: [20ms, 200ms]}
sites: {near: 1, far: 1}
links: [{round_trip: "${round_trip}"}]
networks: {app: {driver: overlay}}
containers:
  web: {on: node-2, network: app, image: nginx, restart: always}
  probe: {on: node-1, network: app}
traffic: [{from: probe, to: web, kind: ping, every: 100ms}]
timeline: [{at: 0s, do: restart, node: node-2}]
lasts: 6s
"""


@pytest.fixture
def fates(monkeypatch, without_plots):
    """The simulator stands in for the cluster. A test lists what happens to each attempt."""
    listed = []

    def play_live(scenario, _cluster, *, seed, **_):
        result, fate = replace(play(scenario, seed).result, world="live"), listed.pop(0)
        if isinstance(fate, BaseException):
            raise fate
        if "failed" in fate:
            result = result.with_further_outcome(
                Claim("holds", "it").violated(Finding("step", "it broke", 1.0))
            )
        return replace(result, distortions=(LATE,) if "late" in fate else ())

    monkeypatch.setattr("shoal.engines.sweep.live_player.play", play_live)
    yield listed
    assert not listed


def marks():
    return [(row["delay"], row["verdict"], row["distortion"]) for row in rows()]


def test_a_distorted_run_is_played_again_and_so_is_one_whose_cluster_broke(fates):
    fates += ["late", "late", "sound", ClusterError("the cluster did not start"), "sound"]
    done = run(SWEEP)
    assert done.return_value == 0
    assert marks() == [("0ms", "passed", ""), ("10ms", "passed", "")]
    assert f"Playing the run again: {LATE}" in done.stderr


def test_a_run_that_stays_distorted_is_marked_until_a_resume_replaces_it(fates):
    fates += ["late", "late", "late", "sound"]
    done = run(SWEEP)
    assert done.return_value == 3
    assert marks() == [("0ms", "undecided", LATE), ("10ms", "passed", "")]
    assert "give the same command again" in done.stdout

    fates += ["sound"]
    assert run(SWEEP).return_value == 0
    assert marks() == [("10ms", "passed", ""), ("0ms", "passed", "")]
    assert len(rows("requests")) == sum(int(row["requests"]) for row in rows())


def test_a_failure_is_never_replaced_by_a_luckier_run(fates):
    fates += ["late and failed", "sound"]
    assert [run(SWEEP).return_value for _ in range(2)] == [1, 1]
    assert marks()[0] == ("0ms", "failed", LATE)


def test_an_interrupted_run_is_no_row(fates):
    fates += ["sound", KeyboardInterrupt()]
    with pytest.raises(click.Abort):
        run(SWEEP)
    assert marks() == [("0ms", "passed", "")]


@pytest.mark.slow
@pytest.mark.long
def test_a_cluster_serves_the_next_run_only_if_nothing_is_left_on_it():
    scenario, reused = parse("title: t\nnodes: 1"), ReusedCluster()

    def has_served():
        with reused.lend(scenario, lambda _: None, None) as name:
            return reused.has_served, EngineClient(require_running_cluster(name).nodes[0].config.socket_path)

    try:
        (first, _), (second, engine) = has_served(), has_served()
        engine.send(api.volumes.create("left-over", None))
        third, engine = has_served()
        assert (first, second, third) == (False, True, False)
        assert not engine.send(api.volumes.ls()).volumes
    finally:
        reused.close()
    assert not cluster_names()


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("without_plots")
def test_real_runs_on_one_cluster_each_measure_their_own_point():
    run(f"{SWEEP} --vary delay=200ms,0ms")
    slow, fast = rows()
    assert float(slow["p50_s"]) >= 0.2
    assert (slow["errors"], fast["errors"], fast["timing"]) == ("0", "0", "real")
    assert Path("results/runs/delay=0ms,every=250ms/repeat-1/logs/web.log").exists()
    assert not cluster_names()


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("without_plots")
def test_one_cluster_serves_two_round_trips_also_on_a_host_that_restarts(monkeypatch):
    started, start = [], lifecycle.start
    monkeypatch.setattr(lifecycle, "start", lambda *arguments: started.append(start(*arguments)))
    monkeypatch.setattr("shoal.engines.sweep.live_player.ATTEMPTS", 1)  # lateness cannot break a lower bound
    Path("eval.yaml").write_text(VARIED_LINK)
    run("play eval.yaml --keep results")
    near, far = (float(row["p50_s"]) for row in rows())
    assert near >= 0.02
    assert far >= 0.2
    assert len(started) == 1


@pytest.mark.slow
@pytest.mark.release
@pytest.mark.parametrize("command", ["play", "sim", "sim --guest"])
def test_dask_workers_play_the_runs(command, tmp_path, request):
    if "--guest" in command:
        request.getfixturevalue("guest_kernel")
    with dask_cluster(tmp_path) as (address, _):
        words = f"shoal {SWEEP.replace('play', command)} --vary delay=0ms,200ms --on {address}"
        subprocess.run(words.split(), check=False)
    assert [row["errors"] for row in rows()] == ["0", "0"]
    assert float(rows()[1]["p50_s"]) >= 0.2
