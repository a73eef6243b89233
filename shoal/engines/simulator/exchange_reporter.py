"""Reports a simulated node's requests to its stores and to other nodes, with their responses.

The classes here wrap the node's store and control clients. They sit between the node and the fault injection,
so a report shows what the node sees, including the errors that faults cause.
"""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager

from shoal.kvstore.errors import StoreError, WriteOutcomeUnknown
from shoal.kvstore.store import Store, Transaction, WatchEventBatch
from shoal.kvstore.wrapper import StoreWrapper
from shoal.node.interfaces import Clock, ControlRpcHandler, ControlRpcTransport, NodeUnreachable
from shoal.testbed.exchanges import NodeRequestRecord, RequestSubject

ABOUT = {"grant": "for {:g} s", "renew": "lease {}", "revoke": "lease {}", "compact": "to revision {}"}
"""Format strings for the store operations whose argument is a bare number."""
CANCELLED = "nobody waits for the answer any more"


class NodeRequestTracer:
    """Calls ``report`` for every exchange (request and response) of one node."""

    def __init__(self, node: str, clock: Clock, report: Callable[[NodeRequestRecord], None]) -> None:
        self.node = node
        self.report = report
        self._clock = clock

    async def await_and_trace_request[Answer](
        self, to: str, verb: str, about: RequestSubject, work: Awaitable[Answer]
    ) -> Answer:
        """Await the request ``work``, report it with its response or error, and return the response.

        In the report, ``to`` names the receiver, ``verb`` the operation, and ``about`` its argument. A
        cancelled request is reported too.
        """
        began = self._clock.now()
        answer: Answer | None = None
        problem, unsure = "", False
        try:
            answer = await work
        except (StoreError, NodeUnreachable) as error:
            problem, unsure = str(error), isinstance(error, WriteOutcomeUnknown)
            raise
        except asyncio.CancelledError:
            problem, unsure = CANCELLED, True
            raise
        finally:
            took_s = self._clock.now() - began
            self.report(NodeRequestRecord(self.node, to, verb, about, answer, problem, unsure, took_s))
        return answer


class TracingStore(StoreWrapper):
    """Wraps a node's key-value store, and reports each request and its response for the run's trace."""

    def __init__(self, inner: Store, name: str, reporter: NodeRequestTracer) -> None:
        super().__init__(inner)
        self.name = name
        self._reporter = reporter

    async def _call_wrapped_store[Argument, Answer](
        self, operation: Callable[[Argument], Awaitable[Answer]], argument: Argument
    ) -> Answer:
        verb = operation.__name__
        about = argument if isinstance(argument, Transaction) else ABOUT.get(verb, "{}").format(argument)
        return await self._reporter.await_and_trace_request(self.name, verb, about, operation(argument))

    @asynccontextmanager
    async def watch(self, prefix: str, revision: int) -> AsyncIterator[AsyncIterator[WatchEventBatch]]:
        async with AsyncExitStack() as stack:
            entering = stack.enter_async_context(self._inner.watch(prefix, revision))
            batches = await self._reporter.await_and_trace_request(
                self.name, "watch", f"from revision {revision}", entering
            )
            yield TracingStoreWatch(batches, self.name, self._reporter)


class TracingStoreWatch:
    """Wraps a watch on the store, and reports each batch of change events, or error, for the run's trace."""

    def __init__(
        self, batches: AsyncIterator[WatchEventBatch], store: str, reporter: NodeRequestTracer
    ) -> None:
        self._batches = batches
        self._store = store
        self._reporter = reporter

    def __aiter__(self) -> TracingStoreWatch:
        return self

    async def __anext__(self) -> WatchEventBatch:
        try:
            batch = await anext(self._batches)
        except StoreError as error:
            self._reporter.report(
                NodeRequestRecord(self._reporter.node, self._store, "watch", problem=str(error))
            )
            raise
        self._reporter.report(NodeRequestRecord(self._reporter.node, self._store, "watch event", batch))
        return batch


class TracingControlClient:
    """Wraps a node's client for control calls to other nodes, and reports each call for the run's trace."""

    def __init__(
        self, inner: ControlRpcTransport, names: Mapping[str, str], reporter: NodeRequestTracer
    ) -> None:
        self._inner = inner
        self._names = names
        self._reporter = reporter

    async def measure_round_trip(self, address: str, *, sender: str, timeout_s: float) -> float:
        call = self._inner.measure_round_trip(address, sender=sender, timeout_s=timeout_s)
        return await self._reporter.await_and_trace_request(self._node_name_at(address), "probe", "", call)

    async def announce_revision(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        call = self._inner.announce_revision(address, sender=sender, revision=revision, timeout_s=timeout_s)
        return await self._reporter.await_and_trace_request(
            self._node_name_at(address), "announce", f"revision {revision}", call
        )

    async def check_suspects(self, address: str, *, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        return await self._inner.check_suspects(address, sender=sender, suspects=suspects)

    def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes]:
        """Request a log from the node at ``address``, and return the log as a stream of chunks.

        The request is added to the simulation's trace of requests between nodes. The chunks are not traced.
        """
        to = self._node_name_at(address)
        self._reporter.report(NodeRequestRecord(self._reporter.node, to, "read log", wanted.decode()))
        return self._inner.read_log(address, sender=sender, wanted=wanted, timeout_s=timeout_s)

    def serve_control_calls(self, answers: ControlRpcHandler) -> None:
        self._inner.serve_control_calls(answers)

    def _node_name_at(self, address: str) -> str:
        return self._names.get(address.rpartition(":")[0], address)
