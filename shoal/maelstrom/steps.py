"""Defines the steps of a script: faults at chosen moments, and questions with the answers that they expect.

Faults have the names that they have in scenario files. Without `nodes`, a step means all that run.
"""

from __future__ import annotations

from typing import Annotated, Any

import msgspec

from shoal.scenario.containers import Seconds, Struct, seconds

Rate = Annotated[float, msgspec.Meta(ge=0, le=1)]


class Step(Struct, tag_field="do", frozen=True, kw_only=True):
    """It begins when the step before it is over, and not before its time."""

    at: Seconds = seconds(0.0)


class NodeStep(Step, frozen=True, kw_only=True):
    """A step for some nodes."""

    nodes: tuple[str, ...] = ()


class Ask(NodeStep, tag="ask", frozen=True, kw_only=True):
    """A client sends the same request to nodes at the same moment. Each must answer with TYPE_ok."""

    body: dict[str, Any]
    answer: dict[str, Any] = msgspec.field(default_factory=dict)
    """The answer has these values. It can have others, too."""
    any_order: bool = False
    """The order of lists in the answer means nothing."""
    fails: bool = False
    """Such an answer must not come: an error, another answer or silence is right."""
    within: Seconds = seconds(0.0)
    """The client asks again until the answer is right, for at most this duration."""
    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """The client asks again and again for this duration, and each answer must be right."""
    times: Annotated[int, msgspec.Meta(ge=1, le=10_000)] = 1
    unique: str = ""
    """No two answers of the whole run have the same value in this field."""
    source: str = msgspec.field(name="from", default="")
    """The request seems to come from this node, which must be killed."""


class Find(NodeStep, tag="find", frozen=True, kw_only=True):
    """Wait until one of the nodes gives an answer. Later steps call it NAME, and the others not-NAME."""

    name: str
    body: dict[str, Any]
    answer: dict[str, Any]
    within: Seconds


class Wait(Step, tag="wait", frozen=True, kw_only=True):
    """Time passes."""

    lasts: Seconds = msgspec.field(name="for")


class Partition(NodeStep, tag="partition", frozen=True, kw_only=True):
    """These nodes and those of `to`, or all others, do not hear each other."""

    to: tuple[str, ...] = ()
    one_way: bool = False
    """Only what these nodes send is lost."""


class Loss(Step, tag="loss", frozen=True, kw_only=True):
    """A fraction of the messages between nodes is lost."""

    rate: Rate


class Duplicate(Step, tag="duplicate", frozen=True, kw_only=True):
    """A fraction of the messages between nodes arrives twice."""

    rate: Rate


class Repeat(NodeStep, tag="repeat", frozen=True, kw_only=True):
    """What these nodes have sent to other nodes arrives once more, the newest message first."""


class Heal(Step, tag="heal", frozen=True, kw_only=True):
    """The network is whole again, and frozen nodes continue."""


class Kill(NodeStep, tag="kill", frozen=True, kw_only=True):
    """Programs end without a warning. Their files stay."""


class Start(NodeStep, tag="start", frozen=True, kw_only=True):
    """Killed programs start again: these, or all."""


class Pause(NodeStep, tag="pause", frozen=True, kw_only=True):
    """Programs are frozen until `heal`."""


AnyStep = Ask | Find | Wait | Partition | Loss | Duplicate | Repeat | Heal | Kill | Start | Pause
