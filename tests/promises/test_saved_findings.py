"""The scenarios that earlier releases have saved still play. Those of `shoal try` are for the buggy shop."""

import shutil
import socket
from pathlib import Path

import pytest

from shoal.scenario.files.load import load
from shoal.scenario.files.located_yaml import parse_yaml
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema.saved_finding import FINDING_KINDS
from shoal.trial.plan.experiment import Method
from tests.promises.test_stored_data import lost
from tests.support.addresses import free_port

SHOP = Path(__file__).parents[2] / "examples/buggy-shop"
DATA = Path(__file__).with_name("data")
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
    for saved in DATA / "findings-0.6.0", DATA / "scenarios-0.5.0":
        shutil.copytree(saved, project / "shoal-try", dirs_exist_ok=True)
    place.environment["SHOP_PORT"] = str(free_port("127.0.0.1", socket.SOCK_STREAM))
    return project


def test_each_kind_and_experiment_that_a_file_can_name_still_exists():
    assert KINDS - set(FINDING_KINDS) == set()
    assert EXPERIMENTS - {method.label for method in Method} == set()


@pytest.mark.parametrize(
    "file", sorted(DATA.glob("*/*.yaml")), ids=lambda file: f"{file.parent.name}/{file.stem}"
)
def test_a_saved_scenario_opens_whole(tmp_path, file):
    project = shutil.copytree(SHOP, tmp_path / "shop")
    (project / "shoal-try").mkdir()
    scenario = load(Path(shutil.copy(file, project / "shoal-try")))
    saved, _ = parse_yaml(file.read_text(), "saved")
    opened, _ = parse_yaml(scenario_to_yaml(scenario), "opened")
    for value in (saved, opened):
        for container in value.get("containers", {}).values():
            container["files"] = (project / "shoal-try" / container["files"]).resolve()
        for step in value["timeline"]:
            step["folder"] = (project / "shoal-try" / step.get("folder", "")).resolve()
    assert (bool(saved.pop("compose", "")), list(lost(saved, opened))) == (bool(scenario.compose), [])


@pytest.mark.long
@pytest.mark.ignores_load
@pytest.mark.usefixtures("crun", "docker_cli", "namespaces")
def test_a_saved_finding_is_confirmed_again(place, shop):
    said = place.refusal("play shoal-try/unsafe-retry-web-redis-EVAL.yaml --allow-local", cwd="shop")
    assert "web repeats EVAL to redis when the reply is lost" in " ".join(said.split())


@pytest.mark.release
@pytest.mark.ignores_load
@pytest.mark.timeout(600)
@pytest.mark.usefixtures("crun", "docker_cli", "namespaces")
def test_a_saved_scenario_fails_until_the_shop_is_repaired(place, shop):
    command = "play shoal-try/redis-kill.yaml --allow-local"
    broken = place.python("shoal", *command.split(), cwd="shop")
    assert broken.returncode == 1, broken.stdout + broken.stderr
    place.environment["RECONNECT"] = "fixed"
    place.shoal(command, cwd="shop")
