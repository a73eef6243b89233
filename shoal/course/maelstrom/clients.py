"""The clients of a run: they send requests at a given rate, and record the results in the history.

A client whose request times out is replaced by one with a new name, because the request may still be in
flight (as in Jepsen). Each client always talks to the same node.
"""

import asyncio
import random
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from shoal.course.maelstrom.adversary import Adversary
from shoal.course.maelstrom.client import Client, ErrorReply, RequestTimeout
from shoal.course.maelstrom.messages import MalformedMessage
from shoal.course.maelstrom.network import Network
from shoal.course.maelstrom.workloads.workload import Request, Workload
from shoal.judge.history import Call, History, Operation, Outcome
from shoal.node.interfaces import Clock
from shoal.node.tasks import TaskScope

SMALLER = "lower --rate or --time-limit"
LAST_TRIES = 3
"""How many attempts a client makes at its final reads."""
NEW_REQUESTS, NEW_REQUESTS_MAX = 4, 30
"""The minimum and maximum number of new requests that each node gets after the faults."""
AGAIN_S = 0.5
LAST_REQUESTS_MAX = 1_000
"""The most final requests that a client sends in one attempt."""


@dataclass(slots=True, eq=False)
class NodeClientAssignment:
    """Pairs a node with the client that currently sends it requests.

    The client is replaced whenever the outcome of a request is unknown, as after a timeout.
    """

    node: str
    client: Client


@dataclass(eq=False, repr=False)
class ClientPool:
    """The clients of a Maelstrom run, which send the workload's requests and record the history.

    The callback ``_failed`` gets an error message if a response violates the protocol.
    """

    _network: Network
    _clock: Clock
    _history: History
    _rng: random.Random
    _failed: Callable[[str], None]
    _adversary: Adversary

    def __post_init__(self) -> None:
        self._count = 0
        self._free: list[NodeClientAssignment] = []
        self._freed = asyncio.Event()
        self._seats: list[NodeClientAssignment] = []
        self._nodes: tuple[str, ...] = ()
        self.error_codes: dict[int, int | None] = {}
        """The code of each definite error, by the index of its request in the history."""

    def new_client(self, name: str = "", clock: Clock | None = None) -> Client:
        """Return a new client. The default names are c0, c1 ..."""
        self._count += 1
        return Client(name or f"c{self._count - 1}", self._network, clock or self._clock)

    def _new_workload_client(self) -> Client:
        """Create a client that sends the workload's requests.

        If clients resend requests in this run, the client uses the clock that schedules faults. So when that
        clock is paused to prolong a fault, the client neither resends nor times out.
        """
        return self.new_client(
            clock=self._adversary.schedule if self._adversary.are_client_retries_enabled else None
        )

    def create_clients(self, nodes: tuple[str, ...], concurrency: int) -> None:
        """Create ``concurrency`` clients, and assign them to the nodes round-robin."""
        self._seats = [
            NodeClientAssignment(nodes[at % len(nodes)], self._new_workload_client())
            for at in range(concurrency)
        ]
        self._free, self._nodes = list(self._seats), nodes

    async def send_requests(self, workload: Workload, rate: float, until_s: float, scope: TaskScope) -> None:
        """Send ``rate`` requests a second until ``until_s``, then wait for those in flight."""
        running: set[asyncio.Task[None]] = set()
        schedule = self._adversary.schedule
        while rate:
            await schedule.sleep(self._rng.uniform(0.0, 2 / rate))
            while not self._free:
                self._freed.clear()
                await self._freed.wait()
            if schedule.now() >= until_s:
                break
            seat = self._rng.choice(
                [free for free in self._free if free.node not in self._adversary.dead] or self._free
            )
            self._free.remove(seat)
            task = scope.start(self._send_next_request(workload, seat), f"client {seat.client.name}")
            running.add(task)
            task.add_done_callback(running.discard)
        await schedule.sleep(max(0.0, until_s - schedule.now()))
        if running:
            await asyncio.wait(running)

    async def send_final_requests(self, workload: Workload) -> list[str]:
        """Read each node's final state with a new client.

        Return the names of the nodes that did not answer.
        """
        workload.begin_final_reads()
        seats = [NodeClientAssignment(node, self.new_client()) for node in self._nodes]
        answered = await asyncio.gather(*(self._send_final_requests_from(workload, seat) for seat in seats))
        return sorted(seat.node for seat, is_answered in zip(seats, answered, strict=True) if not is_answered)

    async def probe_for_stuck_node(self, workload: Workload) -> list[Operation]:
        """Check that each node serves new requests. Return the failed requests of the first stuck node.

        A node is stuck if LAST_TRIES requests of the same type fail in a row. A single failure is tolerated,
        because it may be caused by a leader election.
        """
        for node in self._nodes:
            seat = NodeClientAssignment(node, self.new_client())
            failures: dict[str, list[Operation]] = {}
            for number in range(NEW_REQUESTS_MAX):
                if number >= NEW_REQUESTS and not failures:
                    break
                first = len(self._history)
                if not await self._send_with_follow_ups(
                    workload, seat, workload.next_request(seat.client.name)
                ):
                    await self._clock.sleep(AGAIN_S)
                for operation in tuple(self._history)[first:]:
                    earlier = failures.pop(operation.function, [])
                    if operation.outcome is not Outcome.OK:
                        failures[operation.function] = [*earlier, operation]
                if stuck := [failed for failed in failures.values() if len(failed) >= LAST_TRIES]:
                    return stuck[0]
        return []

    async def _send_final_requests_from(self, workload: Workload, seat: NodeClientAssignment) -> bool:
        full_tries = 0
        for _ in range(LAST_TRIES):
            for _ in range(LAST_REQUESTS_MAX):
                request = workload.next_final_read(seat.client.name)
                if request is None:
                    return True
                if not await self._send_with_follow_ups(workload, seat, request):
                    break
            else:
                full_tries += 1
        if full_tries < LAST_TRIES:
            return False
        limit = LAST_TRIES * LAST_REQUESTS_MAX
        self._history.gaps.append(
            f"the final reads of {seat.node} have reached their limit of {limit:,} requests: {SMALLER}"
        )
        return True

    async def _send_next_request(self, workload: Workload, seat: NodeClientAssignment) -> None:
        try:
            await self._send_with_follow_ups(workload, seat, workload.next_request(seat.client.name))
        finally:
            self._free.append(seat)
            self._freed.set()

    async def _send_with_follow_ups(
        self, workload: Workload, seat: NodeClientAssignment, request: Request
    ) -> bool:
        """Send a request and its follow-up requests. Return whether all of them were answered."""
        following: Request | None = request
        while following is not None:
            name = seat.client.name
            is_answered, value = await self.send_and_record_request(seat, following)
            if not is_answered:
                return False
            following = workload.follow_up_request(name, following, value)
        return True

    async def send_and_record_request(self, seat: NodeClientAssignment, request: Request) -> tuple[bool, Any]:
        """Send one request, and record it in the history. Return (was it answered, result)."""
        timeout_s, resend_s = self._adversary.client_timeouts(seat.client.name, request.timeout_s)
        index = len(self._history)
        call = self._history.begin(
            seat.client.name, request.function, request.key, request.argument, server=seat.node
        )
        try:
            body = await seat.client.call_node(seat.node, request.body, timeout_s, resend_s)
            if body.get("type") != request.answer_type:
                raise MalformedMessage(f"its type is {body.get('type')!r} instead of {request.answer_type!r}")
            value = request.read_answer(body)
        except MalformedMessage as error:
            call.give_up()
            self._failed(f"{seat.node} answers {request.body['type']} wrongly: {error}")
            return False, None
        except RequestTimeout:
            self._replace_client(seat, call)
            return False, None
        except ErrorReply as refused:
            if refused.code is not None and refused.code in request.refusals:
                call.succeed(request.refusals[refused.code])
                return True, request.refusals[refused.code]
            if refused.is_definite:
                call.fail()
                self.error_codes[index] = refused.code
            else:
                self._replace_client(seat, call)
            return False, None
        call.succeed(value)
        return True, value

    def _replace_client(self, seat: NodeClientAssignment, call: Call) -> None:
        call.give_up()
        seat.client.close()
        seat.client = self._new_workload_client()
