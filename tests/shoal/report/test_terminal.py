"""The terminal states each finding once, with the logs from the time of the fault, and the verdict last."""

from click.testing import CliRunner

from shoal.cli.commands import sim

SWARM = """
title: Mine
nodes: 1
containers:
  db: {on: node-1, command: [sh, -c, "echo starting up; sleep 99"]}
  web:
    on: node-1
    command: [sh, -c, "echo order 1; sleep 2; echo 4 timed out; for n in 2 3 4 5 6 7; do echo order $n; done; sleep 99"]
timeline:
  - {at: 1s, do: pause, container: db, for: 2s}
"""  # noqa: E501


def printed(tmp_path, command):
    step = f"  - {{at: 4s, do: exec, container: web, command: {command}}}"
    (file := tmp_path / "mine.yaml").write_text(SWARM + step)
    words = [str(file), "--junit", str(tmp_path / "run.xml")]
    return CliRunner().invoke(sim.command, words, standalone_mode=False).output


def test_a_failed_run(tmp_path):
    output = printed(tmp_path, "[sh, -c, exit 7]")
    assert output.count("exit code 7") == 1
    assert "docker exec web sh -c 'exit 7'" in output
    assert "4 timed out" in output
    assert "starting up" not in output
    assert "order" not in output
    assert output.splitlines()[-1].startswith("FAILED: Mine")


def test_a_missing_stub_is_named_once(tmp_path):
    output = printed(tmp_path, "[sh, -c, tar]")
    assert output.count("the simulator has no stub of tar") == 1
    assert "So this does not count: docker exec web" in output
    assert output.splitlines()[-1].startswith("UNDECIDED: Mine")
