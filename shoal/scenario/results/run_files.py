"""Defines the files that travel with a run's result: the output of its commands, and its folders /out."""

from collections.abc import Iterable, Iterator
from typing import Literal

import msgspec

from shoal.node.model.mount import OUT_FOLDER
from shoal.scenario.results.outcomes import CheckOutcome, Claim
from shoal.system.machine.spool import Quota, Spool

BYTES_MAX = 1 << 30
"""The limit for all files of one run."""
ENTRIES_MAX = 10_000
"""The limit for the files and folders in one container's /out."""
IS_WHOLE = "is kept whole"

type Kind = Literal["stdout", "stderr", "out"]


class RunFile(msgspec.Struct, frozen=True):
    """One stream of an `exec` step, or a tar archive of a container's /out."""

    kind: Kind
    name: str
    """Its name in the folder of --keep, without an ending."""
    what: str
    """What it is, for a message."""
    content: Spool
    note: str = ""
    """What a reader must know about it, although Shoal has lost nothing."""


def new_quota() -> Quota:
    """Return the room for the files of one run."""
    limit = f"a run keeps at most {BYTES_MAX >> 20:,} MiB of the output of steps and of {OUT_FOLDER}"
    return Quota(BYTES_MAX, f"{limit}, so let the programs write less")


def outcomes_of_losses(files: Iterable[RunFile]) -> Iterator[CheckOutcome]:
    """Yield an outcome that makes the run undecided for each file of which Shoal has lost a part."""
    for file in files:
        if file.content.loss:
            yield Claim(IS_WHOLE, file.what).unchecked(f"{file.what} is incomplete: {file.content.loss}")
