"""Services with real programs: what a task finds in its container, and what is left of it."""

import subprocess
from collections.abc import Iterator
from hashlib import md5
from pathlib import Path

import pytest

from tests.e2e.conftest import Docker
from tests.support.waiting import wait_until

PASSWORD = b"correct horse battery staple"
LOOK = "ls -ln /run/secrets/pw /etc/site; md5sum </run/secrets/pw; cat /etc/site; hostname; exec sleep 1000"


def containers(docker: Docker, *options: str) -> str:
    """The ids of the service's containers."""
    return docker("node-2", "ps", "-q", "--filter", "name=shown", *options).out.strip()


@pytest.fixture(scope="module")
def shown(docker_on: Docker) -> Iterator[Docker]:
    """The docker CLI beside a service "shown" on node-2, which tells what it finds."""
    tried = docker_on("node-1", "run", "--rm", "host", "true")
    if tried.code:
        pytest.skip(tried.err)
    assert docker_on("node-1", "secret", "create", "pw", "-", stdin=PASSWORD).code == 0
    assert docker_on("node-1", "config", "create", "site", "-", stdin=b"hello\n").code == 0
    options = (
        *("--name", "shown", "--constraint", "node.hostname==node-2", "--hostname", "{{.Task.Name}}"),
        *("--secret", "source=pw,uid=7,mode=0400", "--config", "source=site,target=/etc/site"),
    )
    done = docker_on("node-1", "service", "create", "-q", *options, "host", "sh", "-c", LOOK)
    assert done.code == 0, done.err
    yield docker_on
    docker_on("node-1", "service", "rm", "shown")
    wait_until(lambda: not containers(docker_on, "-a"))
    for kind, name in (("secret", "pw"), ("config", "site")):
        assert docker_on("node-1", kind, "rm", name).code == 0


@pytest.mark.long
def test_a_secret_is_in_the_container_and_nowhere_else(shown: Docker, lab_home: Path) -> None:
    logs = shown("node-1", "service", "logs", "--raw", "shown").out.splitlines()
    assert [line.split()[0] + " " + line.split()[2] for line in logs[:2]] == ["-r--r--r-- 0", "-r-------- 7"]
    assert logs[2].split()[0] == md5(PASSWORD).hexdigest()
    assert logs[3] == "hello"
    assert shown("node-2", "exec", logs[4], "cat", "/run/secrets/pw").out == PASSWORD.decode()
    assert PASSWORD.decode() not in shown("node-2", "inspect", logs[4]).out
    on_disk = subprocess.run(["grep", "-rlF", PASSWORD, lab_home], capture_output=True, text=True)
    assert on_disk.stdout == ""


@pytest.mark.long
def test_a_task_whose_container_is_removed_is_replaced(shown: Docker) -> None:
    before = containers(shown)
    assert shown("node-2", "rm", "-f", before).code == 0
    wait_until(lambda: containers(shown) not in ("", before))
    listed = shown("node-1", "service", "ps", "--no-trunc", "--format", "{{.Error}}", "shown").out
    assert "task: non-zero exit (137)" in listed
