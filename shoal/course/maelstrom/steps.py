"""Defines the steps of a script: timed faults, and requests with their expected responses.

Faults have the same names as in scenario files. Without `nodes`, a step applies to all running nodes.
"""

from collections.abc import Sequence
from typing import Annotated, Any

import msgspec

from shoal.course.maelstrom.network import Link
from shoal.course.maelstrom.schedules.schedule import FaultKind
from shoal.scenario.schema.values import Seconds, Struct, seconds

Rate = Annotated[float, msgspec.Meta(ge=0, le=1)]


class Step(Struct, tag_field="do", frozen=True, kw_only=True):
    """A step of a script. It starts when the previous step has finished, but not before `at`."""

    at: Seconds = seconds(0.0)


class NodeStep(Step, frozen=True, kw_only=True):
    """A step that applies to the given nodes."""

    nodes: tuple[str, ...] = ()


class Question(NodeStep, frozen=True, kw_only=True):
    """The base class of the script steps `ask` and `find`, which send a request and check the responses."""

    body: dict[str, Any]
    every: Seconds = seconds(0.5)
    """The interval between repeated requests."""
    why: str = ""
    """The student's feedback for a wrong response. It overrides the condition's `why`."""
    hint: str = ""
    """A likely cause of a wrong response. It overrides the condition's `hint`."""
    silent: str = ""
    """The student's feedback if no response arrives. It overrides the lab's `silent`."""
    or_end: bool = False
    """If the step fails, end the script without a finding: the test does not apply to this program."""


class Ask(Question, tag="ask", frozen=True, kw_only=True):
    """A script step that sends the same request to several nodes concurrently, and checks their responses.

    By default each node must reply with success, for example with "read_ok" to a "read" request.
    """

    answer: dict[str, Any] = msgspec.field(default_factory=dict)
    """Fields that the response must have, with these values. It can have others, too."""
    any_order: bool = False
    """Ignore the order of lists in the response."""
    fails: bool = False
    """Invert the check: an error, a different response or a timeout passes."""
    within: Seconds = seconds(0.0)
    """Retry until the response is right, for at most this duration."""
    final: bool = False
    """With `within`: retry only if there is no response. A wrong response fails at once."""
    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """Repeat the request for this duration. Every response must be right."""
    times: Annotated[int, msgspec.Meta(ge=1, le=10_000)] = 1
    unique: str = ""
    """A response field whose value must be unique over the whole run."""
    source: str = msgspec.field(name="from", default="")
    """Send the request under the name of this node, which must have been killed."""
    client: Annotated[str, msgspec.Meta(pattern=r"^(c[a-z]{1,20})?$")] = ""
    """The name of a client that several steps share, such as "carol". The body then needs a msg_id."""
    rising: str = ""
    """An integer field of the body that is incremented each time the request is repeated."""
    timeout: Seconds = seconds(0.0)
    """When the client gives up on a response; by default, after the run's usual time."""
    background: bool = False
    """Continue the script at once. The response is checked if it arrives before the script ends."""


class Find(Question, tag="find", frozen=True, kw_only=True):
    """A script step that polls the nodes until exactly one responds with `answer`, and gives it an alias.

    For example, if `name` is "leader", later steps can refer to that node as "leader", and to the other nodes
    as "not-leader".
    """

    name: str
    answer: dict[str, Any]
    within: Seconds
    takes_any: bool = msgspec.field(name="any", default=False)
    """Allow several nodes to match, and take the first."""
    others: tuple[str, ...] = ()
    """Names for equal-sized groups of the other polled nodes. The last groups get the remainder."""


class Search(Step, tag="search", frozen=True, kw_only=True):
    """Let the adversary try these faults, one schedule after the other, on the rest of the script."""

    faults: Annotated[tuple[FaultKind, ...], msgspec.Meta(min_length=1)]
    schedules: Annotated[int, msgspec.Meta(ge=1, le=2000)] = 50
    """The most schedules that a check plays, beside the run without faults."""
    lasts: Seconds = msgspec.field(name="for", default_factory=lambda: Seconds(0.0))
    """How long new faults can begin; by default, until the script ends."""
    retry: bool = False
    """Whether the faults also hit the messages of clients, which then repeat their requests."""


class Send(NodeStep, tag="send", frozen=True, kw_only=True):
    """A request in a search. It expects no certain response: the workload and the rules judge it."""

    body: dict[str, Any]
    within: Seconds = seconds(2.0)
    """How long the script waits for the responses. With 0, the request competes with the next one."""
    client: str = ""
    """Steps with the same word here share one client for each node."""


class Wait(Step, tag="wait", frozen=True, kw_only=True):
    """Wait for a duration."""

    lasts: Seconds = msgspec.field(name="for")


class Partition(NodeStep, tag="partition", frozen=True, kw_only=True):
    """Partition these nodes from those in `to`, or from all others."""

    to: tuple[str, ...] = ()
    one_way: bool = False
    """Drop only the messages that these nodes send."""
    type: str = ""
    """Drop only messages of this type."""


class Loss(Step, tag="loss", frozen=True, kw_only=True):
    """Drop a fraction of the messages between nodes."""

    rate: Rate


class Duplicate(Step, tag="duplicate", frozen=True, kw_only=True):
    """Deliver a fraction of the messages between nodes twice."""

    rate: Rate


class Repeat(NodeStep, tag="repeat", frozen=True, kw_only=True):
    """Redeliver the recent messages from these nodes to other nodes, newest first."""


class Heal(Step, tag="heal", frozen=True, kw_only=True):
    """End all network faults, and resume paused nodes."""


class Kill(NodeStep, tag="kill", frozen=True, kw_only=True):
    """Kill the programs of these nodes. Their files are kept."""


class Halt(NodeStep, tag="halt", frozen=True, kw_only=True):
    """A script step that halts each given node immediately after the next message that it sends.

    To restart a halted node, the script must use a `kill` step and then a `start` step.
    """

    skip: Annotated[int, msgspec.Meta(ge=0)] = 0
    """How many messages a node still sends before the message after which it stops."""


class Start(NodeStep, tag="start", frozen=True, kw_only=True):
    """Restart these killed nodes; by default, all killed nodes."""


class Pause(NodeStep, tag="pause", frozen=True, kw_only=True):
    """Pause these nodes until `heal`."""


class Resume(NodeStep, frozen=True, kw_only=True):
    """Resume these paused nodes."""


class Note(Step, frozen=True, kw_only=True):
    """Write a remark to the fault log, such as the reason for the next step."""

    text: str


class Lull(Step, frozen=True, kw_only=True):
    """A step that starts a quiet period of at most ``lasts`` seconds (lulls.py).

    During that period the nodes keep running, but clients send nothing, and no fault starts or ends.
    """

    lasts: Seconds


class Cut(Step, frozen=True, kw_only=True):
    """A step that makes the network drop all messages on the given (sender, receiver) links.

    These links replace the links of any earlier Cut step with the same ``name``.
    """

    name: str
    links: frozenset[Link]
    text: str


AnyStep = (
    Ask | Find | Search | Send | Wait
    | Partition | Loss | Duplicate | Repeat | Heal | Halt | Kill | Start | Pause
)  # fmt: skip
"""The steps that a lab.yaml can contain."""
DrawnStep = Wait | Lull | Note | Cut | Loss | Duplicate | Kill | Start | Pause | Resume
"""The steps that faults.py generates."""


def search_step_of(script: Sequence[AnyStep]) -> Search | None:
    """Return a script's `search` step, if it has one."""
    return next((step for step in script if isinstance(step, Search)), None)
