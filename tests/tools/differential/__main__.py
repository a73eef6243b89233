"""Runs the same docker commands on a real engine and on a simulated one, and prints what differs.

Exit code 0: nothing differs but what is meant; 1: something does, or a listed difference no longer occurs;
2: the comparison could not be made. An engine of another major version than the imitated one judges nothing.
"""

import argparse
import contextlib
import os
import shutil
import signal
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from rich.console import Console
from rich.status import Status

from shoal.docker.api.errors import EngineApiError
from tests.support.debian import NoPackages, Say
from tests.tools.differential import hosts, packages, report, swarms
from tests.tools.differential.compare import Comparison, Judge
from tests.tools.differential.compare import load as load_meant
from tests.tools.differential.play import Player
from tests.tools.differential.script import Script, ScriptError
from tests.tools.differential.script import load as load_scripts
from tests.tools.differential.swarms import SwarmPlayer

COMMANDS = {
    "crun": "crun",
    "docker": "docker-cli (Debian 12 and older, Ubuntu: docker.io)",
    "ip": "iproute2",
    "iptables-legacy": "iptables",
    "unshare": "util-linux",
    "setpriv": "util-linux",
}


def main(arguments: Sequence[str] | None = None) -> int:
    """The exit code."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.tools.differential", description=__doc__.split("\n")[0]
    )
    parser.add_argument("scripts", nargs="*", metavar="SCRIPT", help="only these scripts, by name")
    parser.add_argument("--json", action="store_true", help="print everything as JSON")
    options = parser.parse_args(arguments)
    told = Console(stderr=True, highlight=False)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        scripts = load_scripts(options.scripts)
        _check_machine()
        with told.status("") as status:
            begun = time.monotonic()
            engine, judge, comparisons = _compare(scripts, status, told)
    except (ScriptError, packages.NoEngine, NoPackages, EngineApiError) as trouble:
        told.print(f"The comparison cannot be made: {trouble}", style="red", markup=False)
        return 2
    except KeyboardInterrupt:
        told.print("Interrupted; nothing is left behind.")
        return 130
    stale = judge.stale(script.name for script in scripts)
    if options.json:
        print(report.as_json(engine, comparisons, stale))
    else:
        console = Console(highlight=False, soft_wrap=True)
        report.close(console, comparisons, stale)
        console.print(f"compared with engine {engine} in {time.monotonic() - begun:.0f} s", markup=False)
    if not packages.is_imitated(engine):
        told.print(
            f"Engine {engine} is not the imitated one ({packages.MAJOR}): what differs fails nothing.",
            style="yellow",
            markup=False,
        )
        return 0
    return 1 if stale or any(comparison.unmeant for comparison in comparisons) else 0


def _check_machine() -> None:
    """Raises NoEngine for what is missing here."""
    for command, package in COMMANDS.items():
        if shutil.which(command) is None:
            raise packages.NoEngine(f"the command {command} is missing: install the package {package}")
    if os.geteuid() != 0:
        raise packages.NoEngine("a real engine needs root: run it with sudo")


def _compare(scripts: list[Script], status: Status, told: Console) -> tuple[str, Judge, list[Comparison]]:
    """Play all scripts on both hosts, each script at the same time on both."""

    def say(text: str) -> None:
        status.update(text)
        if not told.is_terminal:
            told.print(text, markup=False)

    tree = packages.find(say)
    judge = Judge(load_meant(), tree.version)
    comparisons: list[Comparison] = []
    with hosts.folder("home") as home:
        for wanted, players in ((1, _single_hosts), (2, _two_swarms)):
            if chosen := [script for script in scripts if script.hosts == wanted]:
                with players(tree, home, say) as (real, simulated):
                    comparisons += _play(chosen, real, simulated, judge, say)
    return tree.version, judge, comparisons


@contextlib.contextmanager
def _single_hosts(tree: packages.Tree, home: Path, say: Say) -> Iterator[tuple[Player, Player]]:
    say(f"starting engine {tree.version} and an emulated host")
    with hosts.real(tree) as real, hosts.simulated() as simulated:
        yield Player(real, home), Player(simulated, home)


@contextlib.contextmanager
def _two_swarms(tree: packages.Tree, home: Path, say: Say) -> Iterator[tuple[Player, Player]]:
    say(f"starting a machine for two engines {tree.version}, and two emulated hosts")
    with swarms.real(tree, say) as real, swarms.simulated() as simulated:
        timeout_s = swarms.SIMULATED_TIMEOUT_S
        yield (
            swarms.RealSwarmPlayer(Path(), home, ways=real, say=say),
            SwarmPlayer(Path(), home, ways=simulated, timeout_s=timeout_s),
        )


def _play(
    scripts: list[Script], real: Player, simulated: Player, judge: Judge, say: Say
) -> Iterator[Comparison]:
    """Each script at the same time on both sides."""
    with (
        ThreadPoolExecutor(max_workers=1) as beside_real,
        ThreadPoolExecutor(max_workers=1) as beside_simulated,
        contextlib.ExitStack() as first,
    ):
        sides = ((beside_real, real), (beside_simulated, simulated))
        for _, player in sides:
            first.callback(player.stopped.set)
        playing = [
            (script, [thread.submit(player.play, script) for thread, player in sides]) for script in scripts
        ]
        for script, outcomes in playing:
            say(f"{script.name}: {len(script.steps)} commands")
            for step, ours, theirs in zip(script.steps, *(o.result() for o in outcomes), strict=True):
                yield judge.compare(script.name, step, ours, theirs)


if __name__ == "__main__":
    sys.exit(main())
