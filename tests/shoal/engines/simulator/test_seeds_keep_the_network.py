"""Only a search draws latencies, and the command that it prints replays its failure."""

import json
import re
import shlex

import pytest
from click.testing import CliRunner

import shoal
from shoal.cli.commands import sim

LINK = """
title: A link of 10 ms
sites: {a: 1, b: 1}
links: [{round_trip: 10ms}]
networks: {app: {driver: overlay}}
containers:
  web: {on: node-1, network: app}
  probe: {on: node-2, network: app}
traffic: [{from: probe, to: web, every: 100ms, latency: {p50: 11ms}}]
timeline: [{at: 500ms, do: loss, rate: 20%, containers: [probe], for: 1s}]
lasts: 3s
"""
CHAOS = "chaos: [{nodes: [node-1], do: [delay], every: [200ms, 500ms]}]\n"


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (path := tmp_path / "link.yaml").write_text(LINK)
    return path


def typed(words):
    return CliRunner().invoke(sim.command, shlex.split(words), standalone_mode=False)


def test_seeds_vary_the_losses_and_keep_the_round_trip_and_the_times_of_steps(file):
    runs = [shoal.play(file, seed) for seed in (1, 2)]
    for run in runs:
        assert run.traffic[0].total.p50_s == pytest.approx(0.010, rel=0.03)
        assert (run.steps[0].began, run.has_random_latencies) == (0.5, False)
    first, second = ([sample.ok for sample in run.samples] for run in runs)
    assert first != second


@pytest.mark.long
def test_a_failure_of_a_search_replays_from_its_command_its_call_and_its_shrunk_file(file):
    file.write_text(LINK.partition("timeline")[0] + "lasts: 500ms")
    said = typed("link.yaml --seeds 1-9 --shrink").output
    assert "the seed has added random latencies" in said
    again, smaller = (
        re.search(f"{words}: .*shoal sim (.*)", said)[1] for words in ("Play it again", "Play it")
    )
    seed = int(re.fullmatch(r"link.yaml --seed (\d) --random-latencies", again)[1])
    assert typed(f"{again} --trace trace.txt").return_value == typed(smaller).return_value == 1
    assert shoal.play(file, seed, random_latencies=True).verdict.word == "failed"
    assert typed(f"link.yaml --seed {seed}").return_value == 0
    assert typed(f"link.yaml --seeds {seed}-{seed} --fixed-latencies").return_value == 0


@pytest.mark.long
@pytest.mark.parametrize(
    ("keys", "option", "draws"),
    [(CHAOS, "", True), (CHAOS, "--fixed-latencies", False), ("random_latencies: true", "", True)],
)
def test_chaos_and_the_key_draw_latencies_in_a_single_run(file, keys, option, draws):
    file.write_text(LINK + keys)
    assert json.loads(typed(f"link.yaml --seed 1 --json {option}").stdout)["has_random_latencies"] == draws
