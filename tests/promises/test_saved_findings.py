"""What `shoal try` of earlier releases has saved still plays. The files in data/ are for the buggy shop."""

import shutil
import socket
from pathlib import Path

import pytest

from shoal.scenario.files.load import load
from shoal.scenario.schema.saved_finding import FINDING_KINDS
from shoal.trial.plan.experiment import Method
from tests.support.addresses import free_port

SHOP = Path(__file__).parents[2] / "examples/buggy-shop"
SAVED = Path(__file__).with_name("data") / "findings-0.6.0"
SCENARIOS = SAVED.with_name("scenarios-0.5.0")
KINDS = {
    "stays-broken", "stale-address", "gives-up", "dead-connection", "start-order", "lasting-damage", "crash",
    "unsafe-retry", "false-success", "wrong-reply", "lost-job", "no-timeout", "retry-storm", "hidden-exit",
    "stale-connection", "idle-connection", "dropped-at-shutdown", "no-restart-policy", "half-done",
    "repeated-job",
}  # fmt: skip
EXPERIMENTS = {
    "lose reply to {call}", "kill", "new address", "hold reply to {call}", "answer 503 to {call}",
    "lose each {call}", "reply after the timeout", "restart while nobody calls", "repeated restart",
    "kill during a job", "stop during a job", "stop during a request", "long outage",
    "away while callers start", "lose host", "kill one replica", "reset connections", "freeze", "slow",
    "drop everything", "lose replies", "drop idle connections", "leave a new connection unanswered",
    "kill the worker after {call}", "lose {call} once", "cut off reply to {call}", "silently lose {call}",
}  # fmt: skip


@pytest.fixture
def shop(place):
    project = shutil.copytree(SHOP, place.path / "shop")
    for saved in SAVED, SCENARIOS:
        shutil.copytree(saved, project / "shoal-try", dirs_exist_ok=True)
    place.environment["SHOP_PORT"] = str(free_port("127.0.0.1", socket.SOCK_STREAM))
    return project


def test_each_kind_and_experiment_that_a_file_can_name_still_exists():
    assert KINDS - set(FINDING_KINDS) == set()
    assert EXPERIMENTS - {method.label for method in Method} == set()


@pytest.mark.parametrize("name", sorted(file.name for file in SAVED.iterdir()))
def test_a_saved_finding_opens(shop, name):
    finding = load(shop / "shoal-try" / name).finding
    assert name.startswith(f"{finding.kind}-{finding.service}")


@pytest.mark.long
@pytest.mark.ignores_load
@pytest.mark.usefixtures("crun", "docker_cli", "namespaces")
def test_a_saved_finding_is_confirmed_again(place, shop):
    said = place.refusal("play shoal-try/unsafe-retry-web-redis-EVAL.yaml --allow-local", cwd="shop")
    assert "web repeats EVAL to redis when the reply is lost" in " ".join(said.split())


@pytest.mark.parametrize("name", sorted(file.name for file in SCENARIOS.iterdir()))
def test_a_saved_scenario_opens_with_all_its_steps(shop, name):
    assert len(load(shop / "shoal-try" / name).timeline) == 5


@pytest.mark.long
@pytest.mark.ignores_load
@pytest.mark.timeout(600)
@pytest.mark.usefixtures("crun", "docker_cli", "namespaces")
def test_a_saved_scenario_fails_until_the_shop_is_repaired(place, shop):
    command = "play shoal-try/redis-kill.yaml --allow-local"
    broken = place.python("shoal", *command.split(), cwd="shop")
    assert broken.returncode == 1, broken.stdout + broken.stderr
    place.environment["RECONNECT"] = "fixed"
    place.shoal(command, cwd="shop")
