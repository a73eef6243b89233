"""A failed check of a network lab has a command that shows the packet, also on a cluster with a name."""

import re
import tempfile
from pathlib import Path

import pytest

from tests.node.images.terminal import Terminal

pytestmark = pytest.mark.slow


@pytest.fixture
def shell(docker_cli):
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        terminal = Terminal(Path(name))
        yield terminal
        terminal("shoal down --all")


def look(shell, lab, answer):
    """Start the containers that the checks miss, and return what each "Look" shows."""
    shell(f"shoal lab start {lab} --as Ada --name mine")
    enter = 'cd lab-*; eval "$(shoal env node-1)"; '
    for _ in range(3):
        for name in set(re.findall(r"No container (\w+) runs", shell(f"{enter}fails shoal lab check"))):
            shell(f"{enter}docker run -d --name {name} {answer}")
    commands = re.findall("Look: (.*)", shell(f"{enter}fails shoal lab check"))
    return [shell(f"{enter}{command} || true") for command in commands]


@pytest.mark.release
def test_the_wrongly_delivered_packet_is_shown(shell):
    assert any("echo reply" in shown and "172.17.0." in shown for shown in look(shell, 2, "alpine sleep 999"))


@pytest.mark.release
def test_the_lost_packet_of_a_container_of_the_check_is_shown(shell):
    assert any("192.168.65.2" in shown and "RST" in shown for shown in look(shell, 3, "nginx"))


@pytest.mark.long
def test_the_folder_of_a_student_cannot_aim_commands_at_a_cluster_of_the_teacher(shell):
    shell("shoal up -d --simulated --name thesis; mkdir handed-in")
    shell("echo 'cluster: thesis' >handed-in/student.yaml")
    assert "belongs to no lab" in shell("cd handed-in; fails shoal down")
    assert "node-1" in shell("shoal status --name thesis")
