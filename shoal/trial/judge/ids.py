"""Makes the ids that `--accept` takes.

An exact id names one bug: `unsafe-retry:web:db:RPUSH@POST-orders`. The part before `@` is its broad id, which
covers the bugs of that kind at all places. Ids need no quotes in a shell, and hold no known secret.
"""

import re
from collections.abc import Iterable, Sequence

from shoal.system.masking.known import known_secrets
from shoal.trial.evidence.sites import CallSite

UNEXPLAINED = "unexplained"
"""Stands for the kind in the id of harm whose cause is unknown."""
KINDS_OF_ONE_CALL = ("unsafe-retry", "false-success", "repeated-job", "half-done", UNEXPLAINED)
"""The findings that are repaired call by call. The others are repaired once for a link or a service."""
KINDS_OF_A_SERVICE = ("crash", "hidden-exit", "dropped-at-shutdown")
BACKGROUND = "background"
"""Stands for the request in the place of a call for which no request waits."""


def finding_id(kind: str, service: str, callee: str = "", call: str = "", place: Sequence[str] = ()) -> str:
    """Return the name of a cause. Without a place, this is its broad id."""
    broad = _join(
        [
            kind,
            service,
            "" if kind in KINDS_OF_A_SERVICE else callee,
            known_secrets.mask_text(call) if kind in KINDS_OF_ONE_CALL else "",
        ]
    )
    exact = _join(map(known_secrets.mask_text, place))
    return known_secrets.mask_id(f"{broad}@{exact}" if exact else broad)


def broad_id(exact: str) -> str:
    """Return the id that covers a finding and those of its kind at other places."""
    return exact.partition("@")[0]


def is_covered(exact: str, accepted: Iterable[str]) -> bool:
    """Return whether one of the ``accepted`` ids covers a finding."""
    return not {exact, broad_id(exact)}.isdisjoint(map(known_secrets.mask_id, accepted))


def place_of(site: CallSite, *, is_one_write: bool = False) -> tuple[str, ...]:
    """Return the request of a site, and from the second call of its kind in that request also its number.

    One call of a program is often several unread calls, such as a login and a query. So their numbers count
    only for a finding about ``is_one_write``.
    """
    has_number = site.number > 1 and (bool(site.kind) or is_one_write)
    return site.parent or BACKGROUND, str(site.number) if has_number else ""


def _join(parts: Iterable[str]) -> str:
    words = (re.findall(r"[\w.-]+", part.replace("*", "_")) for part in parts if part)
    return ":".join(map("-".join, words))
