"""The two launches without a Docker engine: `shoal up`, and a swarm of two machines.

A machine has its own network, processes, folder and monotonic clock. Only the examples are on both.
"""

import contextlib
import os
import shlex
import shutil
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

from shoal.cluster.live.etcd import EtcdMember, etcd_command_line, find_binary
from tests.e2e.room import PROGRAMS, Machine, open_room
from tests.tools.compose.images import ROOT
from tests.tools.compose.project import run
from tests.tools.compose.terminal import SCRIPT_S_MAX, Terminal
from tests.tools.differential import hosts

NETWORK = "10.232.0"
CLOCK_AHEAD_S = 100_000
BOOT = 'mount --bind "$PWD" "${PWD%/*}"; echo booted; sleep infinity & wait'
"""Each machine sees its own folder in place of the one that has all machines' folders."""


class MachineTerminal(Terminal):
    """A terminal on a machine. All processes of its cluster descend from the processes ``inits``."""

    def __init__(self, execute: Callable[[list[str]], str], init: int) -> None:
        super().__init__(execute)
        self.inits = [init]


@contextlib.contextmanager
def local_cluster() -> Iterator[MachineTerminal]:
    """A terminal after `shoal up -d`. Raises Failed."""
    with hosts.folder("up") as place, open_room(["one"], place, NETWORK) as room:
        terminal = _boot(room.machines[0], 0)
        terminal.run("shoal up -d")
        yield terminal
        terminal.run("shoal down --all")


@contextlib.contextmanager
def two_machines(
    programs: tuple[Path, Path] = (PROGRAMS, PROGRAMS), host_variables: Mapping[str, str] | None = None
) -> Iterator[MachineTerminal]:
    """A terminal beside etcd and node-1. The other machine has node-2 and node-3. Raises Failed.

    ``programs`` has the folder with `shoal` and `python` for each machine.
    """
    variables = shlex.join(f"{name}={value}" for name, value in (host_variables or {}).items())
    with hosts.folder("two") as place, open_room(["one", "two"], place, NETWORK) as room:
        first = _boot(room.machines[0], 0, programs[0])
        second = _boot(room.machines[1], CLOCK_AHEAD_S, programs[1])
        first.inits += second.inits
        second.run(f"ip address add {NETWORK}.3/24 dev eth0")
        first.run(
            f"shoal certs authority; shoal certs client me; shoal certs etcd etcd --address {NETWORK}.1\n"
            f"for n in 1 2 3; do shoal certs node node-$n --address {NETWORK}.$n; done"
        )
        for name in ("node-2", "node-3"):
            shutil.move(place / "one/certificates" / name, place / "two/certificates" / name)
        member = EtcdMember("etcd", Path("etcd"), 2379, 2380, f"{NETWORK}.1", Path("certificates/etcd"))
        first.run(f"{shlex.join(etcd_command_line(find_binary(), member, [member]))} &>etcd.log &")
        for number, terminal in enumerate((first, second, second), start=1):
            terminal.run(
                f"env {variables} python -m shoal.node --name node-{number} --directory node-{number} "
                f"--underlay-address {NETWORK}.{number} --lan-address 192.168.65.{number + 1}/24 "
                f"--store {NETWORK}.1:2379 --certificates certificates/node-{number} &>node-{number}.log &"
            )
            terminal.soon(f"cat node-{number}.log", "answers at")
        first.soon(f"shoal connect {NETWORK}.1:2379 --certificates certificates/me")
        first.soon("on 1 node ls", "(?s)(Ready.*){3}")
        yield first


def _boot(machine: Machine, clock_ahead_s: int, programs: Path = PROGRAMS) -> MachineTerminal:
    shutil.copytree(ROOT / "examples", machine.directory / "examples")
    own = ("--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "--time")
    clocks = (f"--monotonic={clock_ahead_s}", f"--boottime={clock_ahead_s}")
    init = machine.start("unshare", *own, *clocks, "bash", "-ec", BOOT)
    init.until_said("booted")
    folder = machine.directory.parent
    enter = [
        "nsenter",
        f"--target={hosts.first_process(init.process)}",
        "--mount",
        "--pid",
        "--net",
        "--time",
    ]
    environment = {
        "PATH": f"{programs}:{os.environ['PATH']}",
        "HOME": str(Path.home()),
        "SHOAL_HOME": str(folder / "home"),
        "SHOAL_NODE_INTERNET": "false",
        "SHOAL_NODE_LAYER_STORE": str(folder / "layers"),
        "DOCKER_HOST": f"unix://{folder}/home/default/node-1/docker.sock",
    }
    return MachineTerminal(
        lambda command: run([*enter, "env", f"--chdir={folder}", *command], environment, ROOT, SCRIPT_S_MAX),
        init.process.pid,
    )
