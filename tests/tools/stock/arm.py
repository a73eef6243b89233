"""The parts of tests/tools/stock that run on the arm64 machine."""

import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from tests.support.debian import Say
from tests.support.minimal_debian import CHECKOUT, Installation
from tests.support.readme import KV_PAGE
from tests.tools.compose.terminal import block_of
from tests.tools.compose.whole import README_PRINTS
from tests.tools.stock import machine, seeds

PREPARE = f"set -e; export PATH=/opt/shoal/.venv/bin:$PATH {machine.SETTINGS}\n"
README_BLOCKS = ("kv.py serve", "shoal chaos partition", "shoal play", "color green", "shoal down")
LAB = f"""cd $(mktemp -d); shoal lab start 9 --as student >/dev/null; cd lab-09-ids
sed 's/-{{start}}//' /opt/shoal/labs/09-ids/solution/main.py >main.py
shoal lab check --json >../grade || test $? = 1
grep -q 'gives the id' ../grade
echo "{seeds.MARK}the grade: $(sha256sum <../grade)"
shoal lab verify 2 --only-solution --seeds 1"""
"""Grades the README's wrong program, and a right answer of docker commands."""
MAY_DIFFER = {"javascript": ["functions"], "go": ["functions"], "java": ["functions"], "rust": ["order"]}
"""The fields of each language's probe that depend on the architecture. languages.md names them."""


@dataclass(frozen=True, slots=True)
class Systems:
    """The arm64 machine, and the same Debian for x86-64, which needs no emulator."""

    arm: machine.Machine
    x86: Path

    def prints(self, script: str, expected: Sequence[str] = ()) -> bool:
        """Return whether a script succeeds on ARM, and prints these texts."""
        code = self.arm.run(PREPARE + script, "student")
        missing = [text for text in expected if text not in self.arm.output]
        for text in missing:
            print(f"It has not printed {text!r}")
        return code == 0 and not missing

    def agree(self, script: str, may_differ: Sequence[str] = ()) -> bool:
        """Return whether a script succeeds on both systems, and prints the same digests."""
        system = Installation(self.x86, CHECKOUT / "tests/tools/fresh/steps.sh")
        command = system.command("offline", PREPARE + script)
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        print(f"On x86-64:\n{done.stdout}On arm64:", flush=True)
        skipped = tuple(f"{seeds.MARK}{name}:" for name in may_differ)
        lines = done.stdout.splitlines()
        digests = [line for line in lines if line.startswith(seeds.MARK) and not line.startswith(skipped)]
        return done.returncode == 0 and bool(digests) and self.prints(script, digests)


def _runs_a_cluster(systems: Systems) -> bool:
    script = "".join(block_of(KV_PAGE, words) for words in README_BLOCKS)
    return systems.prints(script, (*README_PRINTS, "stored\ngreen\n"))


def _replays_seeds(language: str, systems: Systems) -> bool:
    return systems.agree(f"python -m {seeds.__name__} {language}", MAY_DIFFER.get(language, ()))


PARTS: dict[str, Callable[[Systems], bool]] = {
    **{f"arm-{language}": partial(_replays_seeds, language) for language in seeds.FILES},
    "arm-lab": lambda systems: systems.agree(LAB),
    "arm-demo": lambda systems: systems.prints("make demo"),
    "arm-veth": lambda systems: systems.prints(f"{machine.PYTEST} tests/node/edge/veth/test_wire.py"),
    "arm-cluster": _runs_a_cluster,
}


def play(names: Sequence[str], step: Say) -> list[str]:
    """Run these parts in one boot, and return those that have failed. Raises NoMachine."""
    failed = []
    with machine.built_for_arm(step) as folder:
        step("booting the arm64 machine")
        with machine.booted(folder, "trixie", partial(print, flush=True), board=machine.ARM) as booted:
            booted.run("uname -srm")
            for name in names:
                step(name)
                if not PARTS[name](Systems(booted, folder / "x86")):
                    failed.append(name)
    return failed
