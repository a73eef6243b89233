"""Sends the grader's requests to a guest, and decodes its untrusted replies."""

import pickle
from collections.abc import Iterable, Sequence

import msgspec

from shoal.course.guest.messages import MetGaps
from shoal.engines.guest.machine import GuestExitedEarly, GuestMachine
from shoal.engines.guest.messages import Data, Serve
from shoal.engines.guest.missing import has_ended_a_program
from shoal.node.model.gaps import Gap
from shoal.system.decoding import prepared
from shoal.testbed.interface import Unsupported

MESSAGE_BYTES_MAX = 8 << 20
"""A submission may have taken over its guest, and must not fill the grader's memory with a reply."""


class GuestFailed(Exception):
    """A guest has ended early, as it does at its limits. The message says why, for the grade."""


def hand_over(machine: GuestMachine, module: str, shared: Sequence[str]) -> None:
    """Let the function `serve` of ``module`` answer the requests to a guest that has just started."""
    machine.message_bytes_max = MESSAGE_BYTES_MAX
    machine.queue_message(Serve(module, tuple(shared)))


def ask[Reply](machine: GuestMachine, request: object, kind: type[Reply]) -> Reply:
    """Send a request, and wait for its reply. Raises GuestFailed."""
    machine.queue_message(Data(pickle.dumps(request)))
    try:
        if not isinstance(reply := machine.receive_message(), Data):
            raise GuestExitedEarly("the guest has sent no result")
        return msgspec.msgpack.decode(reply.piece, type=prepared(kind))
    except (GuestExitedEarly, Unsupported, msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise GuestFailed(f"with real programs, {error}") from None


def harmful_gaps(gaps: MetGaps) -> tuple[Gap, ...]:
    """Return each gap that can have harmed the submission."""
    return gaps.certain + tuple(
        Gap("lacking", f"the guest kernel lacks {missing.what}, which {missing.program} has asked for")
        for missing in filter(has_ended_a_program, gaps.kernel_features)
    )


def as_lacking(sentences: Iterable[str]) -> tuple[Gap, ...]:
    """Return a gap for each sentence about a tool that the grader lacks."""
    return tuple(Gap("lacking", sentence) for sentence in sentences)
