"""Defines the faults that hit single calls. They are rows of the table in fault_steps.py."""

from typing import Annotated

from shoal.node.chaos.faults import Direction, IpProtocol
from shoal.node.chaos.impairments.calls import DelayedCall, ForgedAnswer, HeldReply, LostReply, LostRequest
from shoal.node.errors import InvalidParameter
from shoal.scenario.schema.step import ChaosCliParameter, ChaosCommand, FaultStep
from shoal.scenario.schema.values import Seconds


class CallFaultStep(FaultStep, frozen=True, kw_only=True):
    """The base class of faults that hit single calls. `containers` are the callers, and `to` the callees."""

    request: str
    """The kind of call, such as `POST`, `POST /orders/*`, `RPUSH` or `INSERT notes`. `*` selects all calls
    except those that only set up a connection, also in protocols that Shoal cannot read."""
    skip: Annotated[int, ChaosCliParameter("Spare this many matching calls first, on each host.")] = 0
    times: Annotated[int, ChaosCliParameter("Hit at most this many calls on each host; 0 is no limit.")] = 0
    outside: Annotated[
        bool, ChaosCliParameter("Hit the calls that the containers receive from outside the cluster.")
    ] = False

    def _selection(self) -> tuple[str, int, int, bool]:
        """Return the fields that all call faults have. Raises InvalidParameter."""
        if not self.containers or self.direction is not Direction.BOTH:
            verb = "receive" if self.outside else "send"
            raise InvalidParameter(f"name the containers that {verb} the request, and no direction")
        if self.outside and (self.to or self.peers):
            raise InvalidParameter("with outside, the containers are the callees: leave out to and peers")
        if self.protocols and IpProtocol.TCP not in self.protocols:
            raise InvalidParameter("calls are read only from tcp: leave out the protocols")
        return self.request, self.skip, self.times, self.outside


class LoseReplyStep(CallFaultStep, tag="lose-reply", frozen=True, kw_only=True):
    """Delivers a request, but gives the client a TCP reset instead of the reply.

    Without `times`, only every second matching request loses its reply, so that a retry succeeds. Without
    `times` and `skip`, `request` can also be any word near a request's start.
    """

    partly: Annotated[
        bool, ChaosCliParameter("Lose only the end of the reply, and close the connection without a reset.")
    ] = False

    command = ChaosCommand(
        "lose-reply",
        """Deliver a request of this kind, and reset its connection in place of the reply.

        Without --times, only every other matching request loses its reply, so that a retry succeeds.

        shoal chaos lose-reply POST --container web --to payments
        shoal chaos lose-reply COMMIT --container web --port 5432
        """,
    )

    def to_impairment(self) -> LostReply:
        return LostReply(*self._selection(), partly=self.partly)


class LoseRequestStep(CallFaultStep, tag="lose-request", frozen=True, kw_only=True):
    """Resets a connection in place of a request, which the server never executes."""

    silent: Annotated[
        bool, ChaosCliParameter("The client hears nothing, and gets its reset when the fault ends.")
    ] = False

    command = ChaosCommand(
        "lose-request",
        """Reset a connection in place of a request of this kind. The server never executes it.

        shoal chaos lose-request POST --container web --to payments --times 1
        shoal chaos lose-request RPUSH --container web --silent
        """,
    )

    def to_impairment(self) -> LostRequest:
        return LostRequest(*self._selection(), silent=self.silent)


class HoldReplyStep(CallFaultStep, tag="hold-reply", frozen=True, kw_only=True):
    """Delivers a request, but withholds the reply and all that follows it until the fault ends."""

    until_next_request: Annotated[
        bool, ChaosCliParameter("Deliver each reply with the next request, so the client stays one behind.")
    ] = False

    command = ChaosCommand(
        "hold-reply",
        """Deliver a request of this kind, and withhold its reply until the fault ends.

        shoal chaos hold-reply POST --container web --to payments --for 1m
        shoal chaos hold-reply GET --container web --times 1 --until-next-request
        """,
    )

    def to_impairment(self) -> HeldReply:
        return HeldReply(*self._selection(), until_next_request=self.until_next_request)


class AnswerStep(CallFaultStep, tag="answer", frozen=True, kw_only=True):
    """Answers an HTTP/1 request with a `status` from 200 to 599. The server never gets the request.

    The answer has no body, and closes the connection.
    """

    status: int
    """The HTTP status of the answer, from 200 to 599."""

    command = ChaosCommand(
        "answer",
        """Answer HTTP/1 requests of this kind with a status. The server never gets them.

        shoal chaos answer POST 503 --container web --to payments
        shoal chaos answer GET 429 --container web --times 3
        """,
    )

    def to_impairment(self) -> ForgedAnswer:
        return ForgedAnswer(*self._selection(), status=self.status)


class DelayCallStep(CallFaultStep, tag="delay-call", frozen=True, kw_only=True):
    """Holds a request and all that follows on its connection for `delay`, or until the fault ends."""

    delay: Seconds
    """How long the request waits. It is sent earlier if the fault ends."""

    command = ChaosCommand(
        "delay-call",
        """Delay the requests of this kind.

        shoal chaos delay-call POST 2s --container web --to payments
        """,
    )

    @property
    def is_baseline(self) -> bool:
        return not self.delay

    def to_impairment(self) -> DelayedCall:
        return DelayedCall(*self._selection(), delay_s=self.delay)
