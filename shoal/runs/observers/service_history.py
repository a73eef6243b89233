"""Records how the services of a swarm change: how many tasks run, on which nodes, and how updates go."""

from collections.abc import Callable, Iterator

from shoal.scenario.results.result import WatchAnswer
from shoal.testbed.snapshot import ServiceSnapshot, SwarmSnapshot

ANSWERS_MAX = 10_000
GONE = "removed", True
FAILED_UPDATES = ("paused", "rollback_started", "rollback_paused")


class ServiceHistory:
    """Derives the history of services from snapshots. ``say`` gets a line of text for each change."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self.answers: list[WatchAnswer] = []
        self._last: dict[str, str] = {}
        self._names: dict[str, None] = {}
        self._say = say

    def record_snapshot(self, snapshot: SwarmSnapshot) -> None:
        """Record what has changed since the last snapshot."""
        states = {
            what: (said, ok)
            for service in snapshot.services
            for what, said, ok in _describe_service(service, snapshot)
        }
        self._names |= dict.fromkeys(service.name for service in snapshot.services)
        gone = [f"tasks of {name}" for name in self._names]
        for what, (said, ok) in (dict.fromkeys(gone, GONE) | states).items():
            if self._last.get(what) != said and len(self.answers) < ANSWERS_MAX:
                self._last[what] = said
                self.answers.append(WatchAnswer(watch=what, at=max(0.0, snapshot.at), said=said, ok=ok))
                self._say(f"{what}: {said}")


def _describe_service(service: ServiceSnapshot, snapshot: SwarmSnapshot) -> Iterator[tuple[str, str, bool]]:
    """Yield (label, state as text, is healthy) for a service's tasks, and for its rolling update if any."""
    tasks = [task for task in snapshot.tasks if task.service == service.id]
    places = sorted(task.node for task in tasks if task.state == "running" and task.node in snapshot.members)
    wanted = service.replicas
    if wanted is None:
        wanted = sum(task.desired == "running" for task in tasks)
    counts = (f"{node} ({places.count(node)})" if places.count(node) > 1 else node for node in set(places))
    where = f" on {', '.join(sorted(counts))}" if places else ""
    yield f"tasks of {service.name}", f"{len(places)} of {wanted}{where}", len(places) >= wanted
    if service.update:
        yield f"update of {service.name}", service.update, service.update not in FAILED_UPDATES
