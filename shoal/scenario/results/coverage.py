"""Defines what the random faults of a run or a search have covered, and what they have left out."""

from collections.abc import Iterator

import msgspec

from shoal.judge.values import counted
from shoal.node.model.gaps import Gap
from shoal.scenario.results.stores import join_names

POINTS_MAX = 10_000
"""How many crash points a search tells apart."""
SHOWN_MAX = 3


class Coverage(msgspec.Struct, frozen=True, kw_only=True):
    """What random faults have covered. The sum of two is the coverage of both runs."""

    drawn_kinds: tuple[str, ...] = ()
    never_drawn: tuple[str, ...] = ()
    """The other kinds that `chaos` has."""
    effective_kinds: tuple[str, ...] = ()
    """The kinds of the faults that touched something."""
    named_kinds: dict[str, bool] = {}
    """For each drawn kind that the user has named: whether it has touched something."""
    seen_points: tuple[str, ...] = ()
    hit_points: tuple[str, ...] = ()
    may_lack_points: bool = False
    """Whether the programs have passed crash points that ``seen_points`` may lack."""
    longest_partition_s: float = 0.0
    absences: int = 0
    """How many faults killed, paused or cut off some members, while clients could show progress."""
    went_on: int = 0
    """During how many of those the other members confirmed a new write."""
    untried: tuple[str, ...] = ()
    """Sentences on the faults that a `data` key or the store calls for, and that could not happen."""
    failovers: dict[str, int] = {}
    """For each replicated store: how often its primary changed, and the new primary then confirmed writes."""
    awaits_failover: dict[str, bool] = {}
    """For each of them that `chaos` should make fail over: whether it may still do so. It is false once the
    primary has stayed away for all of `settle`, and the store has no coordinator."""
    unlisted_peers: tuple[str, ...] = ()
    """The containers that talk with several members of such a store, and get no faults."""
    crashes: int = 0
    """How many kills came after a newly confirmed write. The next three count likewise."""
    power_failures: int = 0
    replacements: int = 0
    coordinator_faults: int = 0
    confirmed: int = 0
    """The number of confirmed writes."""
    restarted: dict[str, str] = {}
    """For each container that needed `restart_on_failure`: how it exited first."""

    def __add__(self, other: Coverage) -> Coverage:
        seen, hit = _union(self.seen_points, other.seen_points), {*self.hit_points, *other.hit_points}
        return Coverage(
            drawn_kinds=_union(self.drawn_kinds, other.drawn_kinds),
            never_drawn=tuple(kind for kind in self.never_drawn if kind in other.never_drawn),
            effective_kinds=_union(self.effective_kinds, other.effective_kinds),
            named_kinds={
                kind: self.named_kinds.get(kind, False) or other.named_kinds.get(kind, False)
                for kind in self.named_kinds | other.named_kinds
            },
            seen_points=seen[:POINTS_MAX],
            hit_points=tuple(point for point in seen[:POINTS_MAX] if point in hit),
            may_lack_points=self.may_lack_points or other.may_lack_points or len(seen) > POINTS_MAX,
            longest_partition_s=max(self.longest_partition_s, other.longest_partition_s),
            absences=self.absences + other.absences,
            went_on=self.went_on + other.went_on,
            untried=_union(self.untried, other.untried),
            failovers={
                store: self.failovers.get(store, 0) + other.failovers.get(store, 0)
                for store in self.failovers | other.failovers
            },
            awaits_failover={
                store: self.awaits_failover.get(store, True) and other.awaits_failover.get(store, True)
                for store in self.awaits_failover | other.awaits_failover
            },
            unlisted_peers=_union(self.unlisted_peers, other.unlisted_peers),
            crashes=self.crashes + other.crashes,
            power_failures=self.power_failures + other.power_failures,
            replacements=self.replacements + other.replacements,
            coordinator_faults=self.coordinator_faults + other.coordinator_faults,
            confirmed=self.confirmed + other.confirmed,
            restarted=other.restarted | self.restarted,
        )

    def describe_faults_under_load(self) -> str:
        """Count the failovers, crashes and power failures that happened while writes were confirmed."""
        parts = [counted(sum(self.failovers.values()), "failover")] if self.failovers else []
        parts.append(f"{self.crashes:,} crash{'' if self.crashes == 1 else 'es'}")
        parts.append(counted(self.power_failures, "power failure"))
        if self.replacements:
            parts.append(f"{counted(self.replacements, 'replacement')} of containers")
        if self.coordinator_faults:
            parts.append(f"{counted(self.coordinator_faults, 'fault')} of coordinators")
        return join_names(parts)

    def gaps_of_search(self) -> Iterator[Gap]:
        """Yield what a whole search must have tested. A single seed has only some of the faults."""
        for kind, has_touched in self.named_kinds.items():
            if not has_touched:
                what = f"no random fault of the kind {kind} touched anything"
                yield Gap("dropped", what, "play one seed to see why, and correct the fault or leave it out")
        for store, is_awaited in self.awaits_failover.items():
            if is_awaited and not self.failovers.get(store):
                what = f"the primary of {store} never changed, so no failover was tested"
                remedy = (
                    "play at least ten seeds, with `settle` above the time of a failover, and without `for`. "
                    "If it still does not change, look at the logs of what should promote a replica"
                )
                yield Gap("dropped", what, remedy)
        if self.unlisted_peers:
            what = f"no fault hit {join_names(self.unlisted_peers)}, which may take part in a failover"
            yield Gap("dropped", what, "add each to the `coordinators` of `chaos`, or else to `may_crash`")

    def untried_lines(self) -> list[str]:
        """Return the lines with which a summary begins if a declared fault could not happen."""
        return [f"Not tried: {sentence}." for sentence in self.untried]

    def summary_lines(self) -> Iterator[str]:
        """Yield the sentences for the summary of a search."""
        if self.seen_points:
            yield self._describe_points()
        if self.longest_partition_s:
            yield f"The longest partition lasted {self.longest_partition_s:.1f} s."
        if self.absences:
            absences = f"{counted(self.absences, 'fault')} that killed, paused or cut off a member"
            yield f"The other members kept confirming writes during {self.went_on:,} of {absences}."
        if idle := [kind for kind in self.drawn_kinds if kind not in self.effective_kinds]:
            yield f"Fault kinds that were injected, but touched nothing: {', '.join(idle)}."
        if self.never_drawn:
            yield f"Fault kinds never injected: {', '.join(self.never_drawn)}."

    def _describe_points(self) -> str:
        least, hit = "at least " if self.may_lack_points else "", set(self.hit_points)
        text = f"Crash points: {len(hit):,} hit of {least}{len(self.seen_points):,} seen"
        if missed := [point for point in self.seen_points if point not in hit]:
            shown = (point if point.isprintable() else ascii(point) for point in missed[:SHOWN_MAX])
            text += f"; not hit: {', '.join(shown)}"
        if missed[SHOWN_MAX:]:
            text += f" and {len(missed) - SHOWN_MAX:,} more"
        return f"{text}."


def _union(first: tuple[str, ...], second: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(dict.fromkeys((*first, *second)))
