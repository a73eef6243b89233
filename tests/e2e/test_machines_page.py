"""docs/reference/cluster/machines.md, command by command, on two machines that have the page's addresses."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cluster.live.etcd import find_binary
from tests.e2e.room import Machine, Program, Room, open_room
from tests.support.waiting import TIMEOUT_S, wait_until

PAGE = Path(__file__).parents[2] / "docs/reference/cluster/machines.md"
COMMANDS = re.compile(r"```sh\n(.*?)```", re.DOTALL)


@pytest.fixture
def room(needs_root: None, docker_cli: str, tmp_path: Path) -> Iterator[Room]:
    with open_room(["anna", "ben"], tmp_path, "10.0.0") as opened:
        yield opened


def run(machine: Machine, *commands: str) -> str:
    """Type them into one terminal, and wait; what is printed."""
    done = machine.start("sh", "-ec", "\n".join(commands))
    assert done.process.wait(TIMEOUT_S) == 0, done.log.read_text()
    return done.log.read_text()


def stays(machine: Machine, command: str) -> Program:
    """Type something that goes on."""
    return machine.start("sh", "-c", f"exec {command}")


@pytest.mark.long
def test_two_laptops_from_nothing_to_a_ping(room: Room) -> None:
    anna, ben = room.machines
    blocks = COMMANDS.findall(PAGE.read_text())
    prepare, certificates, etcd, first, token, second, web, ping, chaos = blocks
    assert prepare.startswith("make runtime")  # it has happened, or no test would run
    run(anna, certificates)
    stays(anna, etcd.replace("/usr/bin/etcd", str(find_binary())))  # this machine may lack the package
    stays(anna, first).until_said("answers at")
    shown = ""

    def offered() -> bool:
        nonlocal shown
        shown = run(anna, token).strip()
        return shown.startswith("SWMTKN-1-") and shown.count("-") == 3

    wait_until(offered, why="no token")
    assert "SWMTKN-1-..." in second
    stays(ben, second.replace("SWMTKN-1-...", shown)).until_said("answers at")
    export = token.splitlines()[0]
    assert re.search(r"node-2 +Ready", run(anna, export, web))
    assert "3 packets received" in run(ben, ping)
    run(anna, f"export SHOAL_HOME={anna.directory}", chaos)
    assert "majority of the managers" in ben.start("sh", "-c", ping).all()  # the worker has lost its manager
    home = f"export SHOAL_HOME={anna.directory}"
    run(anna, home, "shoal down --name classroom")  # ends the gateway that `shoal connect` has started
