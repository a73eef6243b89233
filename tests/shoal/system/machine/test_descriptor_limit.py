"""Shoal raises its own soft limit of open files, which is 1,024 on most machines."""

import os
import resource
import subprocess
import sys

import pytest

from shoal.system.machine.descriptor_limit import FILES_MAX

pytestmark = pytest.mark.slow

LOW = 512
RAISED = min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], FILES_MAX)
TELL = (
    "import atexit, resource; atexit.register(lambda: print(resource.getrlimit(resource.RLIMIT_NOFILE)[0]))"
)


def with_low_limit(*command, option="-S", **more):
    """Run a command with a limit of LOW, and return the words that it prints."""
    shell = ["sh", "-c", f'ulimit {option} -n {LOW} && exec "$@"', "sh", *command]
    done = subprocess.run(shell, capture_output=True, text=True, **more)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.split()


def limit_after(code, **more):
    return int(with_low_limit(sys.executable, "-c", f"{TELL}\n{code}", **more)[-1])


def test_the_command_raises_it():
    assert limit_after("import sys; sys.argv[1:] = ['--version']; import shoal.__main__") == RAISED


@pytest.mark.long
def test_the_python_interface_raises_it():
    assert limit_after("from shoal import simulated") == RAISED


@pytest.mark.long
def test_a_low_hard_limit_is_no_error():
    assert limit_after("from shoal import simulated", option="") == LOW


@pytest.mark.parametrize(("fixtures", "limit"), [("swarm", RAISED), ("", LOW)])
@pytest.mark.long
def test_the_pytest_plugin_raises_it_only_when_it_is_used(tmp_path, fixtures, limit):
    (tmp_path / "test_mine.py").write_text(f"def test_mine({fixtures}): pass\n")
    assert limit_after("import pytest; assert not pytest.main([])", cwd=tmp_path) == limit


@pytest.mark.long
def test_a_container_gets_a_high_limit_as_in_docker(docker_cli, namespaces, tmp_path):
    """The launcher is not the command here, so it is the node that raises the limit."""
    start = "from shoal.cluster import layout, lifecycle as l; l.start(layout.ClusterOptions(nodes=1), print)"
    environment = {**os.environ, "SHOAL_HOME": str(tmp_path)}
    run = f'eval "$({sys.executable} -m shoal env node-1)"; {docker_cli} run --rm host sh -c "ulimit -n"'
    try:
        with_low_limit(sys.executable, "-c", start, env=environment)
        assert with_low_limit("sh", "-c", run, env=environment) == [str(RAISED)]
    finally:
        subprocess.run([sys.executable, "-m", "shoal", "down"], env=environment, check=True)
