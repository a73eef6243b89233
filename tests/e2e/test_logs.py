"""`shoal logs`: what the nodes of a real cluster say of themselves, and how much of it."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import wait_until


def logs(*words: str) -> list[dict[str, Any]]:
    done = CliRunner().invoke(shoal, ["logs", "--json", "--name", "e2e", *words])
    assert done.exit_code == 0, done.output
    return [json.loads(line) for line in done.stdout.splitlines()]


@pytest.mark.usefixtures("cluster")
def test_what_happens_in_the_swarm_is_in_the_logs_of_all_nodes_with_its_revision(
    engine: Callable[[str], RawEngineClient],
) -> None:
    network = {"Name": "logged", "Driver": "overlay", "Attachable": True}
    engine("node-1").request_json("POST", "/networks/create", network)
    engine("node-1").request_json("DELETE", "/networks/logged")
    for event in ("swarm.network_made", "swarm.network_removed"):
        lines = [line for line in logs() if (line["event"], line.get("network")) == (event, "logged")]
        assert {line["node"] for line in lines} == {"node-1", "node-2", "node-3"}
        assert len({line["revision"] for line in lines}) == 1
    assert {line["node"] for line in logs("node-2")} == {"node-2"}


@pytest.mark.usefixtures("cluster")
def test_a_level_chooses_what_is_shown_and_what_is_written(engine: Callable[[str], RawEngineClient]) -> None:
    runner = CliRunner()
    done = runner.invoke(shoal, ["logs", "node-2", "--set-level", "debug", "--name", "e2e"])
    assert "node-2 now logs from level debug on. Before, it was info." in done.stderr
    assert "Next: shoal logs node-2 --follow --name e2e" in done.stderr
    body = {"Name": "told", "Driver": "overlay", "Attachable": True}
    there = engine("node-1")
    there.request_json("POST", "/networks/create", body)
    identity = there.create_container("alpine", ["true"], network="told", name="passing-by")
    there.request_json("POST", f"/containers/{identity}/start")
    there.request_json("DELETE", f"/containers/{identity}", force=1)
    there.request_json("DELETE", "/networks/told")
    assert "swarm.endpoint_made" in [line["event"] for line in logs("node-2")]
    runner.invoke(shoal, ["logs", "node-2", "--set-level", "info", "--name", "e2e"])
    levels = [line["level"] for line in logs("node-2", "--level", "info")]
    assert "info" in levels
    assert "debug" not in levels
    text = runner.invoke(shoal, ["logs", "node-2", "--name", "e2e"]).stdout
    assert " info log.level node=node-2 level_from=info level_to=debug\n" in text


@pytest.mark.long
@pytest.mark.usefixtures("cluster")
def test_a_fault_and_its_end_are_told() -> None:
    done = CliRunner().invoke(
        shoal, ["chaos", "loss", "1%", "--on", "node-3", "--for", "1s", "--name", "e2e"]
    )
    assert done.exit_code == 0, done.output

    def told() -> list[str]:
        return [line["event"] for line in logs("node-3") if line["event"].startswith("fault.")][-2:]

    wait_until(lambda: told() == ["fault.injected", "fault.ended"])
