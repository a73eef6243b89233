"""A proxy for a Store that may be missing or be swapped at run time, while callers keep the same object."""

from .errors import StoreUnavailable
from .store import Store
from .wrapper import StoreWrapper

MISSING = "there is no store"


class OptionalStore(StoreWrapper):
    """Passes all operations to the store in ``current``, or raises StoreUnavailable if that is None."""

    def __init__(self) -> None:
        self.current: Store | None = None

    @property
    def _inner(self) -> Store:  # type: ignore[override]
        if self.current is None:
            raise StoreUnavailable(MISSING)
        return self.current

    async def close(self) -> None:
        """Close the current store, if there is any, and set ``current`` to None."""
        if self.current is not None:
            store, self.current = self.current, None
            await store.close()
