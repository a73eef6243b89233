"""Tests on emulated Debians with their own kernels: x86-64 with systemd, and arm64.

Exit code 0: all parts have passed; 1: one has failed; 2: the machine could not be built, or has stopped.
"""

import argparse
import itertools
import shlex
import signal
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass

from tests.support.debian import NoPackages, Say
from tests.support.minimal_debian import NoMachine
from tests.tools.stock import arm, machine, reboots
from tests.tools.stock.machine import PYTEST

KERNEL_TESTS = (
    "tests/node/edge/veth",
    "tests/tools/stock/sctp.py",
    "tests/e2e/test_disks.py::test_a_power_failure_loses_only_what_was_not_synced",
    "tests/e2e/test_disks.py::test_a_disk_is_slow_full_or_failing",
    "tests/e2e/test_disks.py::test_a_data_folder_behaves_as_a_file_system",
    "tests/e2e/test_direct_traffic.py::test_a_transfer_lives_through_being_watched_cut_and_delayed",
    "tests/e2e/test_service_traffic.py",
    "tests/e2e/test_kernel_delays.py",
    "tests/node/edge/fast_path/test_rules.py",
)


@dataclass(frozen=True, slots=True)
class Part:
    """A command, who runs it, and the Debian release of the kernel."""

    command: str
    user: str = "student"
    suite: str = "trixie"


PARTS = {
    "limits": Part(f"{PYTEST} tests/tools/stock/limits.py"),
    "demo": Part("make demo"),
    "kernel-13": Part(f"{PYTEST} {shlex.join(KERNEL_TESTS)}"),
    "unit": Part(f"{PYTEST} tests/tools/stock/unit.py", user="root"),
    # Debian 12 has /tmp on its disk. The tmpfs of its kernel lacks extended attributes.
    "kernel-12": Part(f"TMPDIR=/var/tmp {PYTEST} {shlex.join(KERNEL_TESTS)}", suite="bookworm"),
}
"""Parts of one kernel share a boot, in this order: `limits` needs a clean machine, and `unit` changes it."""
REBOOTS = "reboots"
"""The part that has boots of its own. It comes last, because it changes the disk."""
NAMES = (*PARTS, REBOOTS, *arm.PARTS)


def main(arguments: Sequence[str] | None = None) -> int:
    """The exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.stock", description=__doc__.split("\n")[0])
    parser.add_argument(
        "parts", nargs="*", metavar="PART", help=f"only these: {', '.join(NAMES)}; arm is all arm-*"
    )
    asked = parser.parse_args(arguments).parts or NAMES
    names = [name for word in asked for name in (arm.PARTS if word == "arm" else [word])]
    if unknown := [name for name in names if name not in NAMES]:
        parser.error(f"there is no part {unknown[0]}: choose from {', '.join(NAMES)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        failed = _run(names)
    except (NoMachine, NoPackages) as trouble:
        print(f"The stock machine cannot be tested: {trouble}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    print(f"Failed: {', '.join(failed)}" if failed else f"Passed: {', '.join(names)}")
    return 1 if failed else 0


def _run(names: Sequence[str]) -> list[str]:
    """Run these parts, and return those that have failed."""
    begun, failed = time.monotonic(), []

    def step(text: str) -> None:
        print(f"== {text} ({time.monotonic() - begun:.0f} s)", flush=True)

    if on_x86 := [name for name in names if name not in arm.PARTS]:
        failed += _run_on_x86(on_x86, step)
    if on_arm := [name for name in names if name in arm.PARTS]:
        failed += arm.play(on_arm, step)
    step("done")
    return failed


def _run_on_x86(names: Sequence[str], step: Say) -> list[str]:
    failed = []
    with machine.built(step) as folder:
        chosen = [name for name in PARTS if name in names]
        for suite, group in itertools.groupby(chosen, lambda name: PARTS[name].suite):
            step(f"booting the kernel of {suite}")
            with machine.booted(folder, suite, lambda line: print(line, flush=True)) as booted:
                booted.run("uname -sr")
                for name in group:
                    step(name)
                    if booted.run(PARTS[name].command, PARTS[name].user) != 0:
                        failed.append(name)
        if REBOOTS in names:
            step(REBOOTS)
            if not reboots.play(folder, step):
                failed.append(REBOOTS)
    return failed


if __name__ == "__main__":
    sys.exit(main())
