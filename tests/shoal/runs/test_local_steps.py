"""The steps that `shoal try` writes into scenarios."""

import sys

import pytest

import shoal
from shoal.runs.local_command import run_local_command
from shoal.scenario.files.load import ScenarioError, parse
from shoal.testbed.interface import Unsupported
from tests.support.waiting import TIMEOUT_S


@pytest.mark.parametrize("engine", [{}, {"live": True}, {"guest": True}], ids=str)
def test_a_file_alone_runs_nothing_on_this_machine(tmp_path, engine):
    file = tmp_path / "it.yaml"
    file.write_text(
        f"title: t\ntimeline: [{{at: 0s, do: exec, local: true, command: [touch, {tmp_path}/ran]}}]"
    )
    with pytest.raises(Unsupported, match="--allow-local"):
        shoal.play(file, **engine)
    assert not (tmp_path / "ran").exists()


def test_neither_does_a_step_of_a_script():
    with shoal.simulated(nodes=1) as swarm, pytest.raises(ValueError, match="subprocess"):
        swarm.do("exec", local=True, command=["true"])


async def test_a_local_command_does_not_wait_for_its_children(tmp_path):
    outcome = await run_local_command(("sh", "-c", "sleep 999 & pwd >&2; exit 4"), str(tmp_path), TIMEOUT_S)
    assert (outcome.code, outcome.text) == (4, f"{tmp_path}\n")
    assert (await run_local_command((sys.executable, "-c", "while True: pass"), "", 0.01)).is_late
    assert "cannot be started" in (await run_local_command(("no-such-program",), "", TIMEOUT_S)).text


@pytest.mark.parametrize(
    ("step", "error"),
    [
        ("do: exec, command: [ls]", "either a container"),
        ("do: exec, local: true, command: [ls], may_fail: true, prints: x", "would not be checked"),
        ("do: kill, node: node-1, new_address: true", "only a container"),
        ("do: lose-reply, request: POST, for: 1s", "name the containers"),
    ],
)
def test_a_wrong_step_is_refused(step, error):
    with pytest.raises(ScenarioError, match=error):
        parse(f"title: t\ntimeline: [{{at: 0s, {step}}}]")


@pytest.mark.parametrize("driver", ["bridge", "overlay"])
def test_replicas_do_not_swap_their_old_addresses(driver):
    with shoal.simulated(nodes=1) as swarm:
        swarm.create_network("app", driver=driver)
        job, *replicas = (swarm.run(name, "sleep", "999", network="app") for name in ("job", "web", "web-2"))
        old = {replica.addresses[0] for replica in replicas}
        job.kill()
        swarm.do("kill", containers=["web", "web-2"], new_address=True, seconds=60)
        swarm.heal()
        assert old.isdisjoint(replica.addresses[0] for replica in replicas)


def test_later_steps_wait_for_one_that_blocks(tmp_path):
    (tmp_path / "it.yaml").write_text("""
title: t
containers: {box: {on: node-1}}
timeline:
  - {at: 0s, do: exec, container: box, command: ["false"], within: 5s, blocks: true, may_fail: true}
  - {at: 1s, do: pause, container: box, for: 1s}
""")
    result = shoal.play(tmp_path / "it.yaml")
    assert result.passed
    assert result.steps[1].began > 5
