"""Finds the places in an application that make a call in each run of the tests."""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from shoal.cluster.calls.entries import SIZE_SHARE, Call, Link, has_size_like, is_work, link_of, verb_of
from shoal.node.calls.kinds import KindCounter, matches_kind
from shoal.node.calls.protocols import traits_of
from shoal.node.calls.traits import ProtocolTraits
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.tree import CallTree

FIRST_WRITES, FIRST_UNREAD_WRITES = 8, 32
"""So many writes of one kind for one request each get a site. Later ones of a known size are taken for the
same code, so only the last of them gets one."""
LOOP_TURNS = 3
"""So many writes of one size to one key are a loop, whose turns share their place in an id."""
LONG_POLL_S = 0.9
"""A call that no request waits for, and that takes this long without a fault, waits by design."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CallSite:
    """A place in the application that makes one kind of call in each run of the tests."""

    link: Link
    protocol: CallProtocol
    kind: str
    """Such as "RPUSH"; "" if the call cannot be read."""
    skip: int = 0
    """How many calls that match the kind come before it in a run."""
    number: int = 1
    """Its place among those of its kind in one request, or in one job. The turns of a loop share a place."""
    earlier_writes: int = 0
    """How many writes of its kind come before it in its request; without a request, in a run."""
    is_in_job: bool = False
    """Whether it stands only for those calls of its kind that a worker makes after it has taken a job."""
    is_fixture: bool = False
    """Whether the tests make the call to prepare or check data, so that it is no part of the application."""
    is_write: bool = False
    """Whether it is tried as a write. An unread call is, unless it is made for a read."""
    is_effect_unknown: bool = False
    is_blocking: bool = False
    is_late: bool = False
    """Whether it is a write of the background that can begin just after the tests have ended."""
    parent: str = ""
    """The kind of request for which the call is made."""
    is_awaited: bool = False
    """Whether that request is answered only after the call."""
    is_one_way: bool = False
    """Whether it is an unread message for a write request, which waits for no reply to the message."""
    serves_write: bool = False
    """Whether that request is a write."""
    follows_write: bool = False
    """Whether that request has made another write before."""
    per_request: int = 1
    """How many calls of this kind that request makes; without a request, how many a run has."""
    size: int = 0
    reply_size: int = 0
    """The bytes of its request and of its reply in the last run."""

    @property
    def traits(self) -> ProtocolTraits:
        """What the site's protocol can do."""
        return traits_of(self.protocol)

    @property
    def label(self) -> str:
        """The site's name in the name of an experiment: "RPUSH", "2nd RPUSH", "a call" or "2nd call"."""
        number = self.skip + 1
        if self.is_in_job:
            return f"{self.kind} of a job"
        if number == 1:
            return self.kind or "a call"
        suffix = "th" if number // 10 % 10 == 1 else {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
        return f"{number}{suffix} {self.kind or 'call'}"

    def has_kind_of(self, call: Call) -> bool:
        """Return whether a call goes over the site's link, and is of its kind."""
        return link_of(call) == self.link and matches_kind(self.kind, call.kind)

    def has_made(self, call: Call) -> bool:
        """Return whether a call seems to come from this site. Only sizes tell calls of one kind apart."""
        if not self.has_kind_of(call):
            return False
        if self.kind and self.per_request == 1:
            return True
        # After a restart, a driver sends a whole script in place of its hash.
        is_request_alike = has_size_like(call, [self.size]) or verb_of(call.kind) != verb_of(self.kind)
        return is_request_alike and abs(call.reply_size - self.reply_size) <= SIZE_SHARE * self.reply_size

    def request_behind(self, call: Call, tree: CallTree) -> Call | None:
        """Return the request for which one of the site's calls was made; None for background work."""
        if self.is_one_way:
            return tree.write_request_behind(call)
        return tree.parent_of(call) if self.is_awaited else None


class _Place(NamedTuple):
    """What identifies a site across runs."""

    link: Link
    kind: str
    parent: str
    is_one_way: bool
    is_fixture: bool
    number: int
    turn: int


def find_sites(
    runs: Sequence[UserTestsResult],
    kind_of: Callable[[Call], str],
    regular: Collection[tuple[Link, str]],
    fixtures: Collection[Call],
) -> Iterator[CallSite]:
    """Yield the sites of the ``regular`` kinds of call, in the order of their calls."""
    found = [_sites_of_run(run, kind_of, regular, fixtures) for run in runs]
    sites_by_run, (_, jobs) = [sites for sites, _ in found], found[-1]
    numbers: Counter[object] = Counter()
    for place, site in sites_by_run[-1].items():
        alike = [sites[place] for sites in sites_by_run if place in sites]
        if len(alike) < len(runs) and (site.is_awaited or (site.is_write and not site.kind)):
            continue  # a call of the background has come here by chance
        key = site.link, site.kind, site.parent, site.is_fixture, jobs[place]
        if not (place.turn and numbers[key]):
            numbers[key] += 1
        # In some runs, a heartbeat comes before an unread call.
        skip = site.skip if site.kind else min(other.skip for other in alike)
        is_late = any(other.is_late for other in alike)
        yield replace(site, skip=skip, number=numbers[key], is_late=is_late)


def _sites_of_run(
    run: UserTestsResult,
    kind_of: Callable[[Call], str],
    regular: Collection[tuple[Link, str]],
    fixtures: Collection[Call],
) -> tuple[dict[_Place, CallSite], dict[_Place, int]]:
    """Return the sites of a run, and for each of them how often its worker had asked for a job before."""
    calls = [call for call in run.calls if is_work(call)]
    totals = Counter((link_of(call), kind_of(call), run.tree.awaiting_parent_of(call)) for call in calls)
    described = {call: _describe_call(call, run, kind_of) for call in calls}
    loop_turns = _turns_of_loops({call: described[call] for call in calls if call not in fixtures})
    places: Counter[object] = Counter()
    earlier_kinds: defaultdict[Link, KindCounter] = defaultdict(KindCounter)
    requests_with_write: set[Call] = set()
    sites: dict[_Place, CallSite] = {}
    polls: Counter[str] = Counter()
    writes: Counter[object] = Counter()
    sizes: defaultdict[object, set[int]] = defaultdict(set)
    last_calls = {(site.link, site.kind, request): call for call, (site, request) in described.items()}
    jobs: dict[_Place, int] = {}
    for call, (site, request) in described.items():
        link, kind, number, turn = site.link, site.kind, 0, 0
        scope = link, kind, request, call in fixtures
        earlier_writes, is_known = writes[scope], False
        if site.is_write and not site.is_blocking:
            writes[scope] += 1
            if not loop_turns.get(call):
                places[scope] += 1
            number, turn = places[scope], loop_turns.get(call, 0)
            is_late_turn = earlier_writes >= (FIRST_WRITES if kind else FIRST_UNREAD_WRITES)
            is_known = (
                is_late_turn
                and call is not last_calls[link, kind, request]
                and has_size_like(call, sizes[scope])
            )
            if not is_known:
                sizes[scope].add(call.request_size)
        place = _Place(link, kind, site.parent, site.is_one_way, call in fixtures, number, turn)
        if site.is_blocking:
            polls[link.caller] += 1
        if (link, kind) in regular and place not in sites and not is_known:
            jobs[place] = 0 if site.parent else polls[link.caller]
            sites[place] = replace(
                site,
                skip=earlier_kinds[link].count_matches(kind or "*"),
                earlier_writes=earlier_writes,
                is_fixture=call in fixtures,
                follows_write=request in requests_with_write,
                per_request=totals[link, kind, run.tree.awaiting_parent_of(call)],
            )
        earlier_kinds[link].add(kind)
        if request is not None and call.is_write and call.traits.tells_writes:
            requests_with_write.add(request)
    return sites, jobs


def _turns_of_loops(described: Mapping[Call, tuple[CallSite, Call | None]]) -> dict[Call, int]:
    """Return how many turns come before each write of a loop.

    In the background, any other call ends a loop, because it may have fetched the next job.
    """
    series: list[list[Call]] = []
    latest: dict[object, list[Call]] = {}
    for call, (site, request) in described.items():
        scope = (site.link, site.kind, request) if request else site.link.caller
        turns = latest.pop(scope, [])
        if not (site.kind and site.is_write):
            continue
        is_same_target = bool(turns) and site.has_kind_of(turns[0]) and call.key_digest == turns[0].key_digest
        if not (is_same_target and has_size_like(call, [turns[0].request_size])):
            series.append(turns := [])
        turns.append(call)
        latest[scope] = turns
    return {call: turn for turns in series if len(turns) >= LOOP_TURNS for turn, call in enumerate(turns)}


def _describe_call(
    call: Call, run: UserTestsResult, kind_of: Callable[[Call], str]
) -> tuple[CallSite, Call | None]:
    """Return what a call alone shows of its site, and the request for which the call was made."""
    request = awaiting = run.tree.awaiting_parent_of(call)
    if request is None and not call.kind:
        request = run.tree.write_request_behind(call)
    answered = math.inf if call.answered is None else call.answered
    is_blocking = call.is_blocking or (request is None and answered - call.began >= LONG_POLL_S)
    if call.kind:
        is_write = call.is_write
    elif request is not None:
        is_write = request.may_write
    else:  # the job of the next run is no reply to a worker's acknowledgment
        is_write = not is_blocking and answered <= run.ended
    site = CallSite(
        link=link_of(call),
        protocol=call.connection.protocol,
        kind=kind_of(call),
        is_write=is_write,
        is_effect_unknown=call.is_effect_unknown or not call.kind,
        is_blocking=is_blocking,
        is_late=call.began > run.ended,
        parent=kind_of(request) if request else "",
        is_awaited=awaiting is not None,
        is_one_way=request is not awaiting,
        serves_write=request is not None and request.is_write,
        size=call.request_size,
        reply_size=call.reply_size,
    )
    return site, request
