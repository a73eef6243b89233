"""Records what commands and failovers cause in the control plane, for the page's sequence diagram.

A story begins with a marked command, such as one from the page's terminal or buttons, with a fault, or with
the end of a lease that nothing else explains (shoal/cluster/tracing).
"""

import asyncio
import itertools
import re
import secrets
from dataclasses import dataclass

import msgspec

from shoal.cluster.record import Cluster
from shoal.cluster.tracing.collector import Round, StepCollector
from shoal.cluster.tracing.entries import list_entries
from shoal.cluster.tracing.lines import tell
from shoal.cluster.tracing.story import Story
from shoal.cluster.tracing.words import shorten_ids
from shoal.node.model import steps
from shoal.node.model.steps import Step
from shoal.system.masking.known import known_secrets
from shoal.web.journal import ClusterEventJournal

HOSTS_MAX = 12
"""The page traces no larger cluster, whose lanes would not fit."""
IDLE_S, BUSY_S = 1.0, 0.25
SHOWN_MAX, FOLLOWED_MAX = 10, 16
UPDATES_MAX = 200
"""A story that has changed so often is not followed further: the journal keeps each version."""
LINES_MAX = 150
TITLE_LENGTH_MAX = 50
_TITLES = {"fault": "A fault", "heal": "A fault is healed"}


@dataclass(slots=True)
class _Followed:
    story: Story
    title: str
    key: str
    began: float
    updates: int = 0


class PageTracer:
    """Follows the stories of a cluster while ``run`` is awaited, and writes them into the journal."""

    def __init__(self, journal: ClusterEventJournal) -> None:
        self.session = secrets.token_hex(6)
        self._journal = journal
        self._numbers = itertools.count(1)
        self._followed: dict[str, _Followed] = {}
        """By the fact at the root, the oldest first."""
        self._ended: dict[str, None] = {}
        """The last roots that are not followed any more, and must not begin a new story."""

    def new_mark(self, command: str) -> str:
        """Return the mark for a command of the page. Its last part is the title of the story."""
        title = re.sub(r"[^\w-]+", "_", command.partition(" --")[0], flags=re.ASCII)[:TITLE_LENGTH_MAX]
        return f"{self.session}.{next(self._numbers)}.{title}"

    async def run(self, cluster: Cluster) -> None:
        """Trace until cancelled."""
        if len(cluster.nodes) > HOSTS_MAX:
            await asyncio.Event().wait()
        try:
            async with StepCollector(cluster, session=self.session) as collector:
                while True:
                    self.add_round(
                        await collector.collect(), [e.config.name for e in collector.cluster.nodes]
                    )
                    is_busy = not all(followed.story.is_settled for followed in self._followed.values())
                    await asyncio.sleep(BUSY_S if is_busy else IDLE_S)
        finally:
            for root in list(self._followed):
                self._end(root, "The page was hidden, so later steps are missing.")

    def add_round(self, latest: Round, hosts: list[str]) -> None:
        """Begin the new stories of a round, and record those that have changed."""
        for step in latest.steps:
            if mark := steps.mark_of(step.causes[0]):
                self._begin(step.causes[0], _title_of(mark), step)
        for root in list(self._followed):
            self._continue(root, latest, hosts)
        for step in latest.steps:
            for fact in filter(steps.host_of_lease, step.causes):
                is_explained = any(step.id in followed.story.steps for followed in self._followed.values())
                title = f"The lease of {steps.host_of_lease(fact)} ends"
                if not is_explained and self._begin(fact, title, step):
                    self._continue(fact, latest, hosts)

    def _begin(self, root: str, title: str, first: Step) -> bool:
        if root in self._followed or (root in self._ended and steps.host_of_lease(root)):
            return False
        if first.provides or first.kind == "watch":  # an earlier fault must not explain this one's effects
            for older in [older for older, followed in self._followed.items() if followed.story.is_settled]:
                self._end(older)
        if len(self._followed) >= FOLLOWED_MAX:
            self._end(next(iter(self._followed)), "Later steps are missing, because newer commands came.")
        self._followed[root] = _Followed(Story(root), title, f"{next(self._numbers):06}", self._journal.now)
        return True

    def _continue(self, root: str, latest: Round, hosts: list[str]) -> None:
        story = self._followed[root].story
        was_settled, gaps, before = story.is_settled, dict(story.gaps), (story.progress, story.waits)
        story.add_round(latest)
        if was_settled and story.is_settled:
            story.gaps = gaps  # a host that is away now has had no part in it
        elif before != (story.progress, story.waits):
            self._record(root, hosts)

    def _record(self, root: str, hosts: list[str]) -> None:
        followed = self._followed[root]
        entries = list_entries(followed.story.steps.values(), known_secrets.mask_text)
        if all(entry.kind in ("request", "response") for entry in entries):
            return  # it has only read, so far
        account = tell(followed.story, entries)
        if (more := len(account.lines) - LINES_MAX) > 0:
            account.notes.append(f"The last {more} steps are left out here. A trace in a terminal has them.")
        has_broker = any(entry.target == steps.BROKER for entry in entries)
        value = {
            "title": followed.title,
            "at": followed.began,
            "lanes": [steps.USER, *hosts, steps.ETCD, *([steps.BROKER] if has_broker else [])],
            "lines": msgspec.to_builtins(account.lines[:LINES_MAX]),
            "notes": account.notes,
            "left_out": ["heartbeats", *account.left_out],
            "waits": [shorten_ids(wait) for wait in followed.story.waits],
        }
        self._journal.record_state("trace", followed.key, value)
        for key in sorted(self._journal.latest_values_by_key("trace"))[:-SHOWN_MAX]:
            self._journal.record_state("trace", key, None)
        followed.updates += 1
        if followed.updates >= UPDATES_MAX:
            self._end(root, "It goes on, but the page follows it no further.")

    def _end(self, root: str, why: str = "") -> None:
        followed = self._followed.pop(root)
        self._ended = dict.fromkeys([*self._ended, root][-FOLLOWED_MAX:])
        if (shown := self._journal.get("trace", followed.key)) and not followed.story.is_settled:
            ended = {**shown, "waits": [], "notes": [*shown["notes"], why]}
            self._journal.record_state("trace", followed.key, ended)


def _title_of(mark: str) -> str:
    match mark.split(".", 2):
        case _, _, words:
            return words.replace("_", " ")
        case kind, _:
            return _TITLES.get(kind, "A command")
    return "A traced command"
