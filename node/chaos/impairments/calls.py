"""Defines the faults of single calls. node/chaos/calls/ follows the connections, and does what they ask."""

from abc import abstractmethod
from dataclasses import dataclass
from enum import Enum, auto
from http import HTTPStatus

from ...errors import InvalidParameter
from ..durations import check_delay, span
from ..kinds import Kind, Plane

ANY_CALL = "*"
PATTERN_MAX = 512
COUNT_MAX = 1_000_000_000
_PHRASES = {status.value: status.phrase for status in HTTPStatus}


class CallAction(Enum):
    """What the relay between a caller and a callee can do to a call."""

    DELAY_REQUEST = auto()
    LOSE_REQUEST = auto()
    HOLD_REPLY = auto()
    LOSE_REPLY = auto()


@dataclass(frozen=True)
class CallFault(Kind):
    """Selects calls by their kind. It spares the first ``skip``, and then hits ``times`` calls, or all."""

    planes = (Plane.CONTAINERS,)

    request: str
    skip: int = 0
    times: int = 0
    outside: bool = False
    """Whether it hits the calls that its containers receive from outside the cluster, and not their own."""

    def __post_init__(self) -> None:
        if not 0 < len(self.request) <= PATTERN_MAX:
            raise InvalidParameter(f"name the request by 1 to {PATTERN_MAX} characters, such as POST")
        for name, count in (("skip", self.skip), ("times", self.times)):
            if not 0 <= count <= COUNT_MAX:
                raise InvalidParameter(f"{name} is a number of calls from 0 to {COUNT_MAX:,}, not {count}")

    @property
    @abstractmethod
    def action(self) -> CallAction:
        """What happens to a call that it hits. The properties below vary that action."""

    @property
    def breaks_connections(self) -> bool:
        return self.action is not CallAction.DELAY_REQUEST

    @property
    def acts_on_reply(self) -> bool:
        """Whether the request passes unchanged."""
        match self.action:
            case CallAction.DELAY_REQUEST | CallAction.LOSE_REQUEST:
                return False
            case CallAction.HOLD_REPLY | CallAction.LOSE_REPLY:
                return True

    @property
    def request_delay_s(self) -> float:
        """How long a delayed request waits."""
        raise NotImplementedError(f"{type(self).__name__} must say how long it delays a request")

    @property
    def forged_reply(self) -> bytes:
        """What the caller of a lost request gets; without it, a reset."""
        return b""

    @property
    def keeps_caller_waiting(self) -> bool:
        """Whether the caller gets neither a reply nor a reset until the fault ends."""
        return self.action is CallAction.HOLD_REPLY

    @property
    def lags(self) -> bool:
        """Whether the next request releases a held reply, and has its own reply held."""
        return False

    @property
    def cuts_reply(self) -> bool:
        """Whether the beginning of a lost reply arrives."""
        return False

    def _describe(self, effect: str, every: str = "every") -> str:
        call = "call" if self.request == ANY_CALL else self.request
        return "".join(
            (
                f"{every if not self.times else 'one' if self.times == 1 else 'each'} {call}",
                " from outside" if self.outside else "",
                f" after the first {self.skip}" if self.skip else "",
                f" {effect}",
                f", up to {self.times} times" if self.times > 1 else "",
            )
        )


@dataclass(frozen=True)
class LostReply(CallFault):
    """Delivers a request, and resets both ends in place of the reply: without ``times``, every second."""

    action = CallAction.LOSE_REPLY

    partly: bool = False
    """Whether the caller gets the beginning of the reply and a FIN, as if the callee had died meanwhile."""

    @property
    def cuts_reply(self) -> bool:
        return self.partly

    def describe(self) -> str:
        """Describe for users which requests lose their reply."""
        return self._describe(
            "loses the end of its reply" if self.partly else "loses its reply", "every second"
        )


@dataclass(frozen=True)
class LostRequest(CallFault):
    """Resets both ends in place of a request. With ``silent``, the caller's reset waits for the heal."""

    action = CallAction.LOSE_REQUEST

    silent: bool = False

    @property
    def keeps_caller_waiting(self) -> bool:
        return self.silent

    def describe(self) -> str:
        """Describe for users which requests are lost."""
        return self._describe("is lost silently" if self.silent else "is lost")


@dataclass(frozen=True)
class HeldReply(CallFault):
    """Withholds a reply until the fault ends, or until the next request, whose reply is then held in turn."""

    action = CallAction.HOLD_REPLY

    until_next_request: bool = False

    @property
    def lags(self) -> bool:
        return self.until_next_request

    def describe(self) -> str:
        """Describe for users which replies are held."""
        return self._describe("has its reply held" + " until the next request" * self.until_next_request)


@dataclass(frozen=True, kw_only=True)
class ForgedAnswer(CallFault):
    """Answers an HTTP/1 request with ``status``, in place of the callee."""

    action = CallAction.LOSE_REQUEST

    status: int

    def __post_init__(self) -> None:
        super().__post_init__()
        if not 200 <= self.status <= 599:
            raise InvalidParameter(f"the status of an answer is 200 to 599, not {self.status}")

    @property
    def forged_reply(self) -> bytes:
        line = f"HTTP/1.1 {self.status} {_PHRASES.get(self.status, 'Fault')}"
        return f"{line}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n".encode()

    def describe(self) -> str:
        """Describe for users which requests get which answer."""
        return self._describe(f"is answered with {self.status}")


@dataclass(frozen=True, kw_only=True)
class DelayedCall(CallFault):
    """Delays a request by ``delay_s``, but not beyond the end of the fault."""

    action = CallAction.DELAY_REQUEST

    delay_s: float

    def __post_init__(self) -> None:
        super().__post_init__()
        check_delay("a delay", self.delay_s)

    @property
    def request_delay_s(self) -> float:
        return self.delay_s

    def describe(self) -> str:
        """Describe for users which requests are delayed."""
        return self._describe(f"is delayed by {span(self.delay_s)}")
