"""Takes the story of a user's first week through a power failure and a reboot of the stock machine."""

from pathlib import Path

from tests.support.debian import Say
from tests.tools.stock import machine

SETTINGS = "set -e; export PATH=$PWD/.venv/bin:$PATH SHOAL_TIMEOUT_FACTOR=10"
STORY = f"bash /{machine.KIT}/story.sh"
LAST_CHANGES = (
    'eval "$(shoal env node-1)"',
    "docker commit --pause=false notes-cache-1 mine",
    "docker network create -d overlay late",
    "echo hush | docker secret create late -",
    "docker volume create late",
    "docker exec notes-cache-1 sh -c 'echo kept >/late; sync /late /'",
    "echo lost >~/unsynced",
)
"""They come right before the power failure, so only their own syncs can have saved them."""
LAST_CHANGES_HOLD = (
    "test ! -s ~/unsynced",  # the control: the machine has really lost its cache
    'eval "$(shoal env node-1)"',
    "for kind in network secret volume; do docker $kind inspect late >/dev/null; done",
    "docker exec notes-cache-1 cat /late | grep kept",
    "docker run --rm mine true",
)
IS_STOPPED = "shoal status | grep 'is stopped'"
BOOTS = (
    ("power failure", (f"{STORY} begin", *LAST_CHANGES)),
    ("reboot", (IS_STOPPED, f"{STORY} resume", *LAST_CHANGES_HOLD)),
    ("end", (IS_STOPPED, f"{STORY} resume", "shoal down")),
)
"""How each boot ends, and what the user types until then."""


def play(folder: Path, step: Say) -> bool:
    """Return whether the user keeps all her data. It changes the machine's disk. Raises NoMachine."""
    for ending, commands in BOOTS:
        with machine.booted(
            folder, "trixie", lambda line: print(line, flush=True), keeps_disk=True
        ) as booted:
            # Her desktop session would outlast each command. Nothing is written back unless it is synced.
            prepare = "loginctl enable-linger student && sysctl -q vm.dirty_writeback_centisecs=0"
            if booted.run(prepare) or booted.run("; ".join((SETTINGS, *commands)), "student"):
                return False
            step(ending)
            if ending == "reboot":
                booted.shut_down()
    return True
