"""Finds the records in records/, and says which database an image, a program or a shell belongs to."""

import importlib
import pkgutil
import re
from collections.abc import Callable, Iterable, Sequence

from shoal.databases import records
from shoal.databases.record import Database

HTTP = "http"
"""The system whose requests the workload describes. Shoal knows nothing else about its servers."""


class RecordError(Exception):
    """A module in records/ is wrong, or contradicts another one."""


def _load_records() -> dict[str, Database]:
    found: dict[str, Database] = {}
    for name in sorted(module.name for module in pkgutil.iter_modules(records.__path__)):
        record = getattr(importlib.import_module(f"{records.__name__}.{name}"), "RECORD", None)
        if not isinstance(record, Database) or record.name != name:
            raise RecordError(f'records/{name}.py must define RECORD, a Database with name="{name}"')
        found[name] = record
    origins = [name for name, record in found.items() if not record.fork_of]
    for name, record in found.items():
        if record.family not in origins:
            raise RecordError(f"{name} is a fork of {record.fork_of}: choose from {', '.join(origins)}")
    return found


def _owners(names_in: Callable[[Database], Iterable[str]]) -> dict[str, Database]:
    """Return the database of each name that ``names_in`` finds in a record."""
    claims: dict[str, list[Database]] = {}
    for record in SYSTEMS.values():
        for name in dict.fromkeys(names_in(record)):
            claims.setdefault(name, []).append(record)
    return {name: _owner_of(name, claimants) for name, claimants in claims.items()}


def _owner_of(name: str, claimants: Sequence[Database]) -> Database:
    """Give a name to the database that it is called after, or else to the one of which the others are forks.

    So a new fork takes over its own programs, and the older record that also lists them needs no change.
    """
    if len(claimants) == 1:
        return claimants[0]
    if namesakes := [record for record in claimants if record.name in name]:
        return max(namesakes, key=lambda record: len(record.name))
    for origin in claimants:
        if all(record.family == origin.name for record in claimants):
            return origin
    listers = " and ".join(record.name for record in claimants)
    raise RecordError(
        f"the records of {listers} list {name}: keep it in one, or set `fork_of` in the newer one"
    )


SYSTEMS = _load_records()
"""By name, in alphabetical order."""
SYSTEM_OF_IMAGE = _owners(lambda record: record.images)
SYSTEM_OF_PROGRAM = _owners(lambda record: (*record.server_programs, *record.launchers))
SHELLS = {name: record.shells[name] for name, record in _owners(lambda record: record.shells).items()}
IN_HANDSHAKE_ORDER = sorted(
    SYSTEMS.values(), key=lambda record: (record.handshake_rank, bool(record.fork_of))
)
_NOTICES = dict.fromkeys(shell.notice for shell in SHELLS.values() if shell.notice)


def family_of(system: str) -> list[Database]:
    """Return the record of a system, and then those of the others in its family."""
    own = SYSTEMS[system]
    return [own, *(other for other in SYSTEMS.values() if other.family == own.family and other is not own)]


def are_related(system: str, other: str) -> bool:
    """Return whether two systems are the same, or of one family."""
    return SYSTEMS[system].family == SYSTEMS[other].family


def server_programs_of(system: str) -> set[str]:
    """Return the executables whose processes a system's client takes for its servers."""
    return {program for record in family_of(system) for program in record.server_programs}


def strip_shell_notices(output: str) -> str:
    """Remove the lines that a database's shell prints beside its replies.

    This is applied to the output of every client, because a wrapper script may hide which shell it is.
    """
    for notice in _NOTICES:
        output = re.sub(notice, "", output, flags=re.MULTILINE)
    return output
