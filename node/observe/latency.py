"""Measures the latency of store operations and of calls to other nodes.

These wrappers go around those of node/chaos/, so injected delays are measured too.
"""

from bisect import bisect_left
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from dataclasses import dataclass

from shoal.kvstore.store import Store
from shoal.kvstore.wrapper import StoreWrapper

from ..interfaces import Clock, ControlRpcHandler, ControlRpcTransport
from ..model.metrics import LATENCY_BOUNDS_S, Latency


class LatencyRecorder:
    """Keeps a latency histogram for each kind of operation, such as a store request or an RPC.

    Operation names are fixed in the code, so the number of histograms cannot grow without bound.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._counts: dict[str, list[int]] = {}
        self._sums: dict[str, float] = {}
        self._failures: dict[str, int] = {}

    def time_operation(self, operation: str) -> TimedOperation:
        """Time the ``with`` block. An exception or a cancellation also counts as a failure."""
        return TimedOperation(self, operation, self._clock.now())

    def record_latency(self, operation: str, began: float, *, has_failed: bool) -> None:
        """Add the latency of an operation that started at ``began`` and ends now to its histogram."""
        if has_failed:
            self._failures[operation] = self._failures.get(operation, 0) + 1
        duration_s = max(0.0, self._clock.now() - began)
        if (counts := self._counts.get(operation)) is None:
            counts = self._counts[operation] = [0] * (len(LATENCY_BOUNDS_S) + 1)
        counts[bisect_left(LATENCY_BOUNDS_S, duration_s)] += 1
        self._sums[operation] = self._sums.get(operation, 0.0) + duration_s

    def read(self) -> tuple[Latency, ...]:
        """Return the histogram of each operation so far, sorted by name."""
        return tuple(
            Latency(
                operation=operation,
                counts=tuple(counts),
                sum_s=self._sums[operation],
                failures=self._failures.get(operation, 0),
            )
            for operation, counts in sorted(self._counts.items())
        )


@dataclass(slots=True)
class TimedOperation:
    """A context manager that records the duration of one operation in a latency histogram.

    It is a class because the overhead of @contextmanager would exceed the cost of a simulated call.
    """

    stopwatch: LatencyRecorder
    operation: str
    began: float

    def __enter__(self) -> None:
        pass

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        self.stopwatch.record_latency(self.operation, self.began, has_failed=error is not None)


class TimedStore(StoreWrapper):
    """A Store wrapper that records the latency of every operation except watches."""

    def __init__(self, inner: Store, stopwatch: LatencyRecorder) -> None:
        super().__init__(inner)
        self._stopwatch = stopwatch

    async def _call_wrapped_store[Argument, Answer](
        self, operation: Callable[[Argument], Awaitable[Answer]], argument: Argument
    ) -> Answer:
        with self._stopwatch.time_operation(operation.__name__):
            return await operation(argument)


class TimedControlRpcTransport:
    """A wrapper around the RPC transport between nodes that records the latency of outgoing calls."""

    def __init__(self, inner: ControlRpcTransport, stopwatch: LatencyRecorder) -> None:
        self._inner = inner
        self._measure = stopwatch.time_operation

    async def measure_round_trip(self, address: str, *, sender: str, timeout_s: float) -> float:
        with self._measure("probe"):
            return await self._inner.measure_round_trip(address, sender=sender, timeout_s=timeout_s)

    async def announce_revision(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        with self._measure("announce"):
            return await self._inner.announce_revision(
                address, sender=sender, revision=revision, timeout_s=timeout_s
            )

    async def check_suspects(self, address: str, *, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        return await self._inner.check_suspects(address, sender=sender, suspects=suspects)

    def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes]:
        """Stream a container's log from another node.

        No latency is recorded, because the duration of a log stream does not show how fast that node
        responds.
        """
        return self._inner.read_log(address, sender=sender, wanted=wanted, timeout_s=timeout_s)

    def serve_control_calls(self, answers: ControlRpcHandler) -> None:
        self._inner.serve_control_calls(answers)
