"""`make fresh`: the README's commands, as an ordinary user on a minimal Debian with nothing but Python.

Exit code 0: all commands have passed; 1: one has failed; 2: the Debian could not be installed.
"""

import argparse
import os
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from requirements.system import BARE
from tests.support import conda, debian, readme
from tests.support.minimal_debian import CHECKOUT, Installation, NoMachine, require
from tests.tools.fresh.story.kit import write_kit

STEPS = Path(__file__).with_name("steps.sh")
SUITES = {"12": "bookworm", "13": "trixie"}
STORIES = {
    "short": "begin stop resume experiments end",
    "long": "begin stop resume experiments simulation end",
}
"""The phases of story/story.sh."""
KERNEL_PACKAGES = ("gcc", "libc6-dev", "flex", "bison", "bc", "xz-utils", "linux-source")
KIT = "var/tmp/story"
BEGUN = time.monotonic()


def main(arguments: Sequence[str] | None = None) -> int:
    """Return the exit code."""
    parser = argparse.ArgumentParser(prog="make fresh", description=__doc__.split("\n")[0])
    parser.add_argument("--debian", choices=SUITES, default="13")
    parser.add_argument("--packages", choices=("readme", "bare"), default="readme")
    parser.add_argument("--story", choices=STORIES, help="play a user's first week instead")
    parser.add_argument("--install-only", action="store_true", help="only fill the cache")
    parser.add_argument("variables", nargs="*", metavar="NAME=VALUE", help="variables for `make test`")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        failed = _run(options)
    except (NoMachine, debian.NoPackages) as trouble:
        print(f"The minimal Debian cannot be tested: {trouble}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    _step(f"failed: {', '.join(failed)}" if failed else "done")
    return 1 if failed else 0


def _run(options: argparse.Namespace) -> list[str]:
    """Install the Debian, run the commands in it, and return those that have failed."""
    if os.geteuid() != 0:
        raise NoMachine("installing it needs root: sudo make fresh")
    require({"ip": "iproute2"})
    is_bare = options.packages == "bare"
    packages = BARE if is_bare else readme.packages()
    name = f"{options.debian}-{options.packages}"
    if options.story == "long":
        name, packages = f"{name}-kernel", (*packages, *KERNEL_PACKAGES)
    system = Installation(debian.cache() / "fresh" / name, STEPS)
    _step(f"Debian {options.debian} with {' '.join(packages)}")
    with system.reserved(SUITES[options.debian], packages, _step):
        conda.install(conda.PYTHON, system.folder / "root")
        system.build("home", str(CHECKOUT))
        if options.story:
            write_kit(system.folder / "root" / KIT, _step)
        if options.install_only:
            return []
        if options.story:
            return _play_story(system, STORIES[options.story])
        return _follow_readme(system, options.variables, no_skips="" if is_bare else "readme")


def _follow_readme(system: Installation, variables: Sequence[str], *, no_skips: str) -> list[str]:
    """Run `make demo` and `make test`, and return the commands that have failed."""
    environment = {**os.environ, "SHOAL_NO_SKIPS": no_skips}
    # `make dev` is the part of `make test` that downloads. The tests themselves must need no network.
    commands = {
        "make demo": "online",
        "make dev": "online",
        shlex.join(["make", "test", *variables]): "offline",
    }
    if variables:  # they choose some tests
        del commands["make demo"]
    return _run_commands(system, commands, environment)


def _play_story(system: Installation, phases: str) -> list[str]:
    """Install Shoal, play these phases of the story, and return the commands that have failed."""
    story = f"PATH=$PWD/.venv/bin:$PATH SHOAL_KERNEL_SOURCE=distribution bash /{KIT}/story.sh {phases}"
    return _run_commands(system, {"make runtime": "online", story: "offline"}, os.environ)


def _run_commands(
    system: Installation, commands: Mapping[str, str], environment: Mapping[str, str]
) -> list[str]:
    """Run each command, "online" or "offline" as its value says, and return those that have failed."""
    failed = []
    for command, network in commands.items():
        _step(command)
        done = subprocess.run(system.command(network, command), stdin=subprocess.DEVNULL, env=environment)
        if done.returncode != 0:
            failed.append(command)
    return failed


def _step(text: str) -> None:
    print(f"== {text} ({time.monotonic() - BEGUN:.0f} s)", flush=True)


if __name__ == "__main__":
    sys.exit(main())
