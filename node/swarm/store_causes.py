"""Records that a host loses etcd and gets it back, and what follows for its lease (model/causes.py)."""

from collections.abc import Callable, Iterator

from shoal.kvstore.errors import LeaseExpired, StoreError

from ..model import steps
from ..model.steps import Causes, Wait
from ..state import keys
from ..state.store_cache import StoreCache


class StoreConnectionCauses:
    """Keeps the cause of the last change of the connection to etcd."""

    def __init__(self, cache: StoreCache, lacks_majority: Callable[[], bool]) -> None:
        self._cache, self._recorder, self._lacks_majority = cache, cache.recorder, lacks_majority
        self.of_loss: Callable[[str], Causes] = lambda party: ()
        self.of_return: Callable[[str], Causes] = lambda party: ()
        self._last: dict[bool, Causes] = self._recorder.new_table()
        """The step of the last change, under whether the host is connected since."""
        cache.connection_listeners.insert(0, self._on_connection_changed)  # the others act for its step
        cache.changes.catch_up_causes = self.of_comeback
        self._recorder.wait_sources.append(self._list_waits)

    @property
    def lease_fact(self) -> str:
        """The fact that the host's lease ends; "" if its view shows none."""
        revision = self._cache.view.revision_of_key(keys.MEMBERS + self._recorder.host)
        return steps.lease_ends(self._recorder.host, revision) if revision else ""

    def of_outage(self) -> Causes:
        """Return why the host does not reach etcd."""
        return self._last.get(False) or self.of_loss(steps.ETCD)

    def of_comeback(self) -> Causes:
        """Return why the host is back after its lease has ended."""
        # A renewal can reach etcd before the watch does.
        return self._last.get(True) or (*self.of_return(steps.ETCD), steps.comes_back(self._recorder.host))

    def note_lapse(self) -> None:
        """Record that etcd has refused a renewal, as the cause of what the running task does next."""
        text = "hears from etcd that its lease has ended, and takes a new one"
        self._recorder.adopt(self._recorder.record("note", text, causes=self.of_comeback()))

    async def renew_recorded(self, lease: int) -> None:
        """Renew the lease, and record that as a heartbeat. Raises StoreError."""
        at, outcome = self._recorder.wall(), "renewed"
        try:
            await self._cache.store.renew(lease)
        except StoreError as error:
            outcome = "it has ended" if isinstance(error, LeaseExpired) else steps.NO_ANSWER
            raise
        finally:
            fields, causes = {"answer": outcome}, (steps.HEARTBEAT,)
            self._recorder.record(
                "call", "renew the lease", causes=causes, at=at, peer=steps.ETCD, fields=fields
            )

    def _on_connection_changed(self, is_connected: bool, _reason: str) -> None:
        causes = (self.of_return if is_connected else self.of_loss)(steps.ETCD)
        if not self._recorder.is_on:
            return
        lease = (self.lease_fact,) if self.lease_fact else ()
        if is_connected:
            text = "watches etcd again, and asks for the changes that it has missed"
            step = self._recorder.record("note", text, causes=causes, withdraws=lease)
        else:
            reason = ", because it reaches no majority of the managers" if self._lacks_majority() else ""
            text = (
                f"loses etcd{reason}. Its containers run on, but it cannot renew its lease, "
                "change the swarm, or learn of changes"
            )
            step = self._recorder.record("note", text, causes=causes, provides=lease)
        self._last.clear()
        self._last[is_connected] = step
        self._recorder.adopt(step)

    def _list_waits(self) -> Iterator[Wait]:
        if not self._cache.is_present:
            return
        if self._cache.connected and not self.lease_fact:
            yield Wait(f"{self._recorder.host} joins again", self.of_comeback())
