"""Chooses the disk call at which a program crashes.

The idea
--------

Bugs in crash recovery hide in short windows, such as between a rename and the sync of its directory. A crash
at a random time rarely hits them. A crash at a random call is little better, because nearly all calls are
syncs of the same log. So calls are grouped into *sites*: a kind of call, and a file pattern in which numbers
and random names are masked. The draw is even over the sites, however often each is used.

The sites are not known in advance, so the first draw is a rank: "the third site that the program uses from
now on". That also reaches a site that is used only once, as in a recovery. The program may use fewer sites
than the rank. So after half of the time, any new site is hit at once, and a second draw chooses among the
sites seen so far. It prefers sites that have recurred, because they are likely to come again. The time counts
from the program's first matching call, because a recovery can begin late.

A *sweep* draws nothing. It names the points that it has tried, and hits the first call that offers another.

Invariants
----------

1. Only calls that match the requested point are drawn or hit.
2. A request with ``nth``, or with both a call and a file, hits exactly that call, by default the first.
3. The rank has no upper bound, so each of the first SITES_MAX sites can be drawn.
4. A hit is returned as a point with all fields set. If a later run makes the same calls, that point hits the
   same one: its ``nth`` counts all calls that match its own pattern, whatever was requested.

A crash is not guaranteed: the program may never make the chosen call.
"""

import functools
import random
import re
from collections import Counter
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Literal, NamedTuple

type Call = Literal["sync", "rename", "create", "truncate", "remove", "write"]
type When = Literal["before", "after"]

MOMENTS: tuple[When, ...] = "before", "after"
DEFAULT_RANKS = 8
"""How many sites the first draw assumes if none is known, as after a power failure."""
MORE_SITES_RATE = 0.2
"""The probability that the first draw assumes still more sites, so that every site can be reached."""
SITES_MAX = 1000
"""How many sites are counted. Further ones are not drawn."""
TEMPORARY_NAME = re.compile(r"(?<=\btmp)[a-z0-9_]{8}\b")
"""Matches the random part of a name from Python's tempfile."""
_VARYING = re.compile(
    r"(?<=tmp)\w{6,}"  # mkstemp
    r"|(?<=[.-])(?=[A-Z]*[a-z]+[A-Z]|[A-Z]{2,}[a-z])(?:[a-zA-Z]{6}|[a-zA-Z]{10})$"  # its mixed-case suffix
    r"|(?<![^\W_])(?=[a-zA-Z]*\d+[a-zA-Z])[^\W_]{6,}"  # a random id
    r"|(?<![^\W_])[\da-fA-F]*\d[\da-fA-F]*(?![^\W_])"  # a hexadecimal number
    r"|(?<=\.)[a-f]$|\d+"
)


class DiskCallPattern(NamedTuple):
    """A kind of disk call together with a file pattern, such as a sync of "wal/#.log"."""

    call: Call
    file: str

    def point_name(self, when: When) -> str:
        """Return the name of the crash point before or after this call, such as "after sync wal/#.log"."""
        return f"{when} {self.call} {self.file}"


@dataclass(frozen=True, slots=True)
class CrashPointSpec:
    """Specifies when a program crashes, such as "after the third sync of wal/#.log".

    Fields that are None or empty are chosen at random.
    """

    when: When | None = None
    call: Call | None = None
    file: str = ""
    nth: int | None = None
    tried: tuple[str, ...] | None = None
    """For a sweep: the names of the points that must not be hit again."""


@functools.lru_cache(maxsize=256)
def mask_variable_path_parts(path: str) -> str:
    """Return a path with `#` in place of its numbers and random names."""
    return _VARYING.sub("#", TEMPORARY_NAME.sub("#", path))


def count_disk_call(counts: Counter[DiskCallPattern], site: DiskCallPattern) -> None:
    """Increment the counter for one kind of disk call, such as a sync of files matching "wal/#.log".

    At most SITES_MAX different kinds are counted, and any further kinds are ignored.
    """
    if site in counts or len(counts) < SITES_MAX:
        counts[site] += 1


class CrashPointChooser:
    """Watches a program's disk calls, and chooses the call at which the program crashes.

    ``known_sites`` is the number of distinct (kind of call, file pattern) pairs that the program has used so
    far.
    """

    def __init__(self, wanted: CrashPointSpec, rng: random.Random, known_sites: int) -> None:
        self._wanted, self._rng = wanted, rng
        self._when: When = rng.choice(MOMENTS) if wanted.when is None else wanted.when
        self._tried = frozenset(wanted.tried or ())
        ranks = known_sites + 1 if known_sites else DEFAULT_RANKS
        self._rank = rng.randint(1, ranks)
        while rng.random() < MORE_SITES_RATE:
            self._rank += ranks
        self._matches = 0
        self._half_time_s = 0.0
        self._counts = Counter[DiskCallPattern]()
        self._calls_by_kind = Counter[Call]()
        self._calls_by_name = Counter[DiskCallPattern]()
        """How many calls a request for each pattern would have matched."""
        self._second_draw: tuple[DiskCallPattern, int] | None = None

    def crash_point_at(self, site: DiskCallPattern, paths: list[str], left_s: float) -> CrashPointSpec | None:
        """Decide whether the program should crash at this disk call.

        If so, return a crash point with which a later run can repeat the crash; otherwise return None.
        ``paths`` has the call's file, or both names of a rename. ``left_s`` is the number of seconds until
        the crash request expires.
        """
        wanted = self._wanted
        if wanted.call not in (None, site.call):
            return None
        self._calls_by_kind[site.call] += 1
        for name in dict.fromkeys((site.file, *paths[:-1])):  # a rename also matches by its old name
            count_disk_call(self._calls_by_name, DiskCallPattern(site.call, name))
        if wanted.file not in ("", site.file) and not any(fnmatchcase(path, wanted.file) for path in paths):
            return None
        if not self._matches:
            self._half_time_s = left_s / 2
        self._matches += 1
        count_disk_call(self._counts, site)
        if wanted.tried is not None:
            return self._untried_point_at(site)
        if wanted.nth or (wanted.call and wanted.file):
            is_hit = self._matches == (wanted.nth or 1)
        else:
            is_hit = self._is_randomly_chosen_call(site, is_late=left_s < self._half_time_s)
        return self._point_of_latest_call(site, self._when) if is_hit else None

    def _untried_point_at(self, site: DiskCallPattern) -> CrashPointSpec | None:
        # The order is random: after a crash at one side of a call, its next occurrence may be a special case.
        for when in self._when, *MOMENTS:
            point = self._point_of_latest_call(site, when)
            name = DiskCallPattern(site.call, point.file).point_name(when)
            if self._wanted.when in (None, when) and name not in self._tried:
                return point
        return None

    def _point_of_latest_call(self, site: DiskCallPattern, when: When) -> CrashPointSpec:
        if site in self._calls_by_name and set(site.file).isdisjoint("*?["):
            return CrashPointSpec(when, site.call, site.file, self._calls_by_name[site])
        # The site is beyond SITES_MAX, or its name would match other files as a glob.
        return CrashPointSpec(when, site.call, "*", self._calls_by_kind[site.call])

    def _is_randomly_chosen_call(self, site: DiskCallPattern, *, is_late: bool) -> bool:
        counts = self._counts
        if counts[site] == 1 and (is_late or len(counts) == self._rank):
            return True
        if is_late and self._second_draw is None:
            repeated = [known for known, count in counts.items() if count > 1]
            chosen = self._rng.choice(repeated or list(counts))
            # A commit can have two syncs of one file, and more writes. The moments between them matter.
            most = 4 if chosen.call == "write" else 2
            ahead = self._rng.randint(1, most) if counts[chosen] > 3 else 1
            self._second_draw = chosen, counts[chosen] + ahead
        return self._second_draw == (site, counts[site])
