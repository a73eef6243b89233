"""Keeps the steps that follow from one cause, and says whether more are to come. It does no I/O."""

from collections import defaultdict

from msgspec.structs import replace

from shoal.cluster.tracing.collector import Round
from shoal.node.model import steps
from shoal.node.model.steps import Step

STEPS_MAX = 20_000
"""So many steps of a story are kept. Further ones are only counted."""
UNCLAIMED_MAX = 100_000
"""So many steps wait for their cause, which another host may report later."""
SKEW_S = 1.0
"""A fault cannot explain a step that is older by more than the clocks of two machines may differ."""
WATCH_S = 10.0
"""How long a story waits for a host's watch event."""


class Story:
    """The steps that the fact ``root`` has caused. Each has the ids of its parents as ``causes``."""

    def __init__(self, root: str, *, with_heartbeats: bool = False) -> None:
        self.steps: dict[str, Step] = {}
        self.left_out = 0
        self.progress = 0
        """The number of its steps other than calls, which a host repeats as long as a peer is silent."""
        self.gaps: dict[str, str] = {}
        """Why steps of a host may be missing, by its name."""
        self.waits: list[str] = []
        """The work that was unfinished in the last round."""
        self.behind: dict[str, str] = {}
        """The hosts that have not learned of its last change in etcd, with the reason."""
        self.is_settled = False
        """Whether the last round has brought no progress, and no host has had unfinished work for it."""
        self._with_heartbeats = with_heartbeats
        self._providers: dict[str, list[Step | None]] = defaultdict(list, {root: [None]})
        """The steps of the story that have brought each fact about; None stands for the root."""
        self._unclaimed: dict[str, list[Step]] = defaultdict(list)
        self._unclaimed_count = 0
        self._leases: dict[str, str] = {}
        """The hosts whose lease is about to end, by the fact that it does."""
        self._revisions: dict[str, tuple[int, float]] = {}
        """The last revision that it has made in etcd, and the time, by the host that has recorded that."""

    def add_round(self, latest: Round) -> None:
        """Take the steps of a round that belong to the story."""
        before = self.progress
        for step in latest.steps:
            if step.causes == (steps.HEARTBEAT,):
                if self._with_heartbeats:
                    self._keep(step)
            elif not self._claim(step):
                self._withdraw(step)  # another user may heal her fault
                self._put_aside(step)
        self.gaps |= latest.gaps
        for name, report in latest.reports.items():
            if report.left_out:
                self.gaps[name] = "it had more steps than it can keep"
        self.waits = list(dict.fromkeys(self._list_waits(latest)))
        self.is_settled = not self.waits and self.progress == before

    def _keep(self, step: Step) -> bool:
        if step.kind != "call":
            self.progress += 1
        if len(self.steps) >= STEPS_MAX:
            self.left_out += 1
            return False
        self.steps[step.id] = step
        return True

    def _put_aside(self, step: Step) -> None:
        if self._unclaimed_count >= UNCLAIMED_MAX:
            self._unclaimed.clear()
            self._unclaimed_count = 0
            self.gaps.setdefault("any host", "the cluster was too busy to keep all steps")
        self._unclaimed_count += 1
        for cause in step.causes:
            self._unclaimed[cause].append(step)

    def _claim(self, first: Step) -> bool:
        """Add a step if the story has one of its causes, and then the waiting steps that follow from it."""
        candidates = [first]
        while candidates:
            step = candidates.pop(0)
            if step.id in self.steps or (parents := self._parents_of(step)) is None:
                continue
            if self._keep(kept := replace(step, causes=parents)):
                self._note_facts(kept)
                for cause in (step.id, *step.provides):
                    candidates += self._unclaimed.get(cause, ())
        return first.id in self.steps

    def _withdraw(self, step: Step) -> None:
        for fact in step.withdraws:
            self._providers.pop(fact, None)
            self._leases.pop(fact, None)

    def _note_facts(self, step: Step) -> None:
        self._withdraw(step)
        for fact in step.provides:
            self._providers[fact].append(step)
            if steps.host_of_lease(fact) and step.peer != steps.ETCD:
                self._leases[fact] = step.host
        if step.change is not None and step.peer == steps.ETCD:
            latest = max(self._revisions.get(step.host, (0, 0.0)), (step.change.revision, step.at))
            self._revisions[step.host] = latest

    def _parents_of(self, step: Step) -> tuple[str, ...] | None:
        """Return the ids of a step's causes in the story; none for a root, and None if it has no cause."""
        parents, is_claimed = [cause for cause in step.causes if cause in self.steps], False
        for fact in step.causes:
            for provider in self._providers.get(fact, ()):
                if provider is not None and not _explains(provider, step):
                    continue
                is_claimed = True
                found = () if provider is None else (provider.id,)
                parents += [self._end_of_lease(fact, step, found)] if steps.host_of_lease(fact) else found
        return tuple(dict.fromkeys(parents)) if parents or is_claimed else None

    def _end_of_lease(self, fact: str, watch: Step, causes: tuple[str, ...]) -> str:
        """Add etcd's own step, which no host can record. Its time is that of the first watch event."""
        assert watch.change is not None
        identity = f"{fact}: {watch.change.key}"
        self._leases.pop(fact, None)
        if identity not in self.steps or watch.at < self.steps[identity].at:
            host = steps.host_of_lease(fact)
            self.steps[identity] = Step(
                id=identity,
                host=steps.ETCD,
                at=watch.at,
                kind="lease",
                text=f"the lease of {host} ends, so {host} is Down",
                change=watch.change,
                causes=causes,
            )
        return identity

    def _list_waits(self, latest: Round) -> list[str]:
        waits = [f"{name} answers" for name in latest.awaited]
        for report in latest.reports.values():
            waits += [wait.text for wait in report.waits if any(map(self._has, wait.causes))]
        for host in self._leases.values():
            if any(report.has_store for name, report in latest.reports.items() if name != host):
                waits.append(f"the lease of {host} runs out")
        self.behind = {}
        for writer, (revision, at) in self._revisions.items():
            swarm = latest.reports[writer].swarm if writer in latest.reports else ""
            for name, report in latest.reports.items():
                if not swarm or report.swarm != swarm or report.revision >= revision:
                    continue
                if not report.has_store:
                    self.behind[name] = "it does not reach etcd"
                elif report.now > at + WATCH_S:
                    self.behind[name] = "its watch has not brought them"
                else:
                    waits.append(f"{name} gets its watch event")
        return waits

    def _has(self, cause: str) -> bool:
        return cause in self.steps or bool(self._providers.get(cause))


def _explains(provider: Step, step: Step) -> bool:
    """Return whether the step means that very write of a key, or else a fact that was true already."""
    if provider.change is None or step.change is None:
        return provider.at <= step.at + SKEW_S
    seen = step.change
    return (seen.earliest or seen.revision) <= provider.change.revision <= seen.revision
