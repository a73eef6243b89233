"""What commands say on an imitated ARM machine, and on one that is too slow."""

import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.choice import one_in
from tests.support.warm_command import with_warm_shoal

pytestmark = pytest.mark.slow

Shell = Callable[[str], tuple[int, str]]
SCENARIO = """
title: One program
nodes: 1
containers:
  one: {on: node-1, image: alpine, command: [sleep, '99']}
timeline:
  - {at: 1s, do: exec, container: one, command: [awk, 'BEGIN { print 1 }']}
"""


@pytest.fixture
def sh(tmp_path: Path) -> Shell:
    """Run commands beside one.yaml, and return their exit code and their output in one line."""
    (tmp_path / "one.yaml").write_text(SCENARIO)
    path = f"{tmp_path}:{os.environ['PATH']}"

    def run(script: str) -> tuple[int, str]:
        variables = with_warm_shoal({**os.environ, "PATH": path})
        done = subprocess.run(
            ["bash", "-c", script], cwd=tmp_path, env=variables, capture_output=True, text=True
        )
        return done.returncode, " ".join((done.stdout + done.stderr).split())

    return run


@pytest.fixture
def on_arm(sh: Shell, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Shell:
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    (tmp_path / "sitecustomize.py").write_text("import platform; platform.machine = lambda: 'aarch64'")
    return sh


@pytest.mark.parametrize(
    ("command", "advice"),
    one_in(
        4,
        [
            ("shoal sim one.yaml", 'with "shoal play" for a scenario'),
            ("shoal sim one.yaml --guest", 'with "shoal play one.yaml"'),
            ("shoal sim one.yaml --name mine", "leave it out"),
            (
                "python -c \"import shoal; shoal.play('one.yaml', guest=True)\"",
                "shoal.play('one.yaml', live=True)",
            ),
        ],
    ),
)
def test_advice_on_arm_needs_no_guest_kernel(command: str, advice: str, on_arm: Shell) -> None:
    _, said = on_arm(command)
    assert advice in said
    assert "--guest" not in said


@pytest.mark.long
def test_a_lab_on_arm_advises_what_runs_a_lab(on_arm: Shell, jails: None, docker_cli: str) -> None:
    code, said = on_arm("""
        export SHOAL_HOME=$(mktemp -d); trap 'shoal down; rm -r $SHOAL_HOME' EXIT
        shoal lab start 2 --as student && cd lab-02-bridge
        echo "docker run --rm alpine awk 'BEGIN { print 1 }'" >answer.sh
        XDG_CACHE_HOME=$SHOAL_HOME/empty-cache shoal lab run""")
    assert code != 0
    assert "grade it on an x86-64 machine, or start the lab with --live" in said
    assert "shoal play" not in said
    assert "--build-kernel" not in said


@pytest.mark.parametrize(
    "command",
    one_in(
        3,
        [
            "sed -i 's/alpine/python/; s/sleep,/python, -c,/' one.yaml;"
            " shoal sim one.yaml --python $PWD/slow",
            "cp slow go; touch main.go; shoal maelstrom test -w echo --bin main.go",
            "cp slow node; touch main.js; shoal maelstrom test -w echo --bin main.js",
        ],
    ),
)
def test_a_start_that_times_out_is_undecided(command: str, sh: Shell, tmp_path: Path) -> None:
    script = """case "$*" in --version) echo v26.0.0 ;; *) exec sleep 30 ;; esac"""
    (tmp_path / "slow").write_text(f"#!/bin/sh\n{script}\n")
    (tmp_path / "slow").chmod(0o755)
    code, said = sh(f"export SHOAL_TIMEOUT_FACTOR=0.01; {command}")
    assert code == 3, said
    assert "raise SHOAL_TIMEOUT_FACTOR" in said
