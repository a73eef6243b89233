"""Defines the steps of a script: faults at chosen moments, and questions with the answers that they expect.

Faults have the names that they have in scenario files. Without `nodes`, a step means all that run.
"""

from __future__ import annotations

from typing import Annotated, Any

import msgspec

from shoal.maelstrom.network import Link
from shoal.scenario.containers import Seconds, Struct, seconds

Rate = Annotated[float, msgspec.Meta(ge=0, le=1)]


class Step(Struct, tag_field="do", frozen=True, kw_only=True):
    """It begins when the step before it is over, and not before its time."""

    at: Seconds = seconds(0.0)


class NodeStep(Step, frozen=True, kw_only=True):
    """A step for some nodes."""

    nodes: tuple[str, ...] = ()


class Question(NodeStep, frozen=True, kw_only=True):
    """A step that sends a request, and can fail."""

    body: dict[str, Any]
    every: Seconds = seconds(0.5)
    """The pause before the client asks again."""
    why: str = ""
    """What a student reads if an answer is wrong, in place of the condition's sentence."""
    silent: str = ""
    """What a student reads if no answer comes, in place of the lab's sentence."""
    or_end: bool = False
    """If the step fails, the script ends without a finding: its case does not apply to this program."""


class Ask(Question, tag="ask", frozen=True, kw_only=True):
    """A client sends the same request to nodes at the same moment. Each must answer with TYPE_ok."""

    answer: dict[str, Any] = msgspec.field(default_factory=dict)
    """The answer has these values. It can have others, too."""
    any_order: bool = False
    """The order of lists in the answer means nothing."""
    fails: bool = False
    """Such an answer must not come: an error, another answer or silence is right."""
    within: Seconds = seconds(0.0)
    """The client asks again until the answer is right, for at most this duration."""
    final: bool = False
    """With `within`: the client asks again only if it gets no answer. A wrong one fails at once."""
    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """The client asks again and again for this duration, and each answer must be right."""
    times: Annotated[int, msgspec.Meta(ge=1, le=10_000)] = 1
    unique: str = ""
    """No two answers of the whole run have the same value in this field."""
    source: str = msgspec.field(name="from", default="")
    """The request seems to come from this node, which must be killed."""
    rising: str = ""
    """The number in this field of the body grows by 1 each time that the client asks again."""
    background: bool = False
    """The script goes on at once. An answer is judged if it comes before the script ends."""


class Find(Question, tag="find", frozen=True, kw_only=True):
    """Wait until exactly one node gives an answer. Later steps call it NAME, and the others not-NAME."""

    name: str
    answer: dict[str, Any]
    within: Seconds
    takes_any: bool = msgspec.field(name="any", default=False)
    """Several nodes may give the answer, and the first of them counts."""
    others: tuple[str, ...] = ()
    """Names for equal groups of the other nodes that were asked. The last groups get what is left over."""


class Wait(Step, tag="wait", frozen=True, kw_only=True):
    """Time passes."""

    lasts: Seconds = msgspec.field(name="for")


class Partition(NodeStep, tag="partition", frozen=True, kw_only=True):
    """These nodes and those of `to`, or all others, do not hear each other."""

    to: tuple[str, ...] = ()
    one_way: bool = False
    """Only what these nodes send is lost."""
    type: str = ""
    """Only messages of this type are lost."""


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


class Resume(NodeStep, frozen=True, kw_only=True):
    """These frozen programs continue."""


class Cut(Step, frozen=True, kw_only=True):
    """These links drop all messages, in place of those of the last cut with this name."""

    name: str
    links: frozenset[Link]
    text: str


AnyStep = Ask | Find | Wait | Partition | Loss | Duplicate | Repeat | Heal | Kill | Start | Pause
"""What a lab's file can contain."""
DrawnStep = Wait | Cut | Loss | Duplicate | Kill | Start | Pause | Resume
"""What faults.py draws."""
