"""Hands a host's recorded steps to a tracer, with what tells it whether more are to come."""

from dataclasses import dataclass

from ..model.causes import Session, StepRecorder
from ..model.steps import StepReport
from ..state.store_cache import StoreCache
from ..swarm.store_causes import StoreConnectionCauses


@dataclass(eq=False, repr=False)
class StepReporter:
    """Answers the tracers of one host."""

    recorder: StepRecorder
    _swarm: StoreCache
    _store_causes: StoreConnectionCauses

    def take_report(self, session: Session, *, is_first: bool) -> StepReport:
        """Return the steps that a tracer has not fetched yet, and forget them."""
        steps, left_out, view = tuple(session.steps), session.left_out, self._swarm.view
        session.steps, session.left_out = [], 0
        return StepReport(
            steps=steps,
            left_out=left_out,
            is_first=is_first,
            waits=self.recorder.list_waits(),
            revision=view.revision,
            swarm=view.swarm.id if view.swarm is not None else "",
            has_store=self._swarm.connected,
            lease=self._store_causes.lease_fact,
            now=self.recorder.wall(),
        )
