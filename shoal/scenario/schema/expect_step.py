"""Defines the step `expect`, which checks a condition at a point of a scenario's timeline."""

from typing import Literal

import msgspec

from shoal.scenario.schema.http_request import HttpRequest, Method, Statuses
from shoal.scenario.schema.step import Step
from shoal.scenario.schema.values import BitsPerSecond, Seconds, seconds


class ExpectStep(Step, tag="expect", frozen=True, kw_only=True):
    """Checks a condition, such as that one container can reach another."""

    source: str = msgspec.field(name="from", default="")
    """The container that sends the ping, DNS query or HTTP request."""
    to: str = ""
    """The container, service or address for `reachable` and `throughput`."""
    reachable: bool | None = None
    """If true, `to` must answer a ping. If false, neither its name nor any of its addresses may answer.
    During `name-server-silent`, only the name counts."""
    resolves: str = ""
    """A name that `from` looks up."""
    addresses: tuple[str, ...] | None = None
    """What `resolves` must return; with an empty list, the name must not exist. A container's name stands for
    its addresses in a shared network."""
    fetches: str = ""
    """An address or URL that `from` must fetch over HTTP."""
    method: Method | None = None
    """The HTTP method; by default GET, or POST with a `body`."""
    body: str | None = None
    """The HTTP body, sent as JSON if it begins with `{` or `[`, else as a form."""
    status: Statuses | None = None
    """The expected HTTP status; by default any below 400."""
    throughput: BitsPerSecond = 0.0
    """The minimum TCP throughput between `from` and `to`, in bits per second."""
    service: str = ""
    """The service for `running`, `on`, `update`, `task_error` and `converged`."""
    running: int | None = None
    """How many tasks must run."""
    on: tuple[str, ...] | None = None
    """The tasks must run on exactly these hosts."""
    update: Literal["updating", "paused", "completed", "rollback_paused", "rollback_completed"] | None = None
    """The expected state of the last update, as in `docker service inspect`."""
    task_error: str = ""
    """A task's error in `docker service ps` must contain this text."""
    converged: bool = False
    """All running hosts must be up to date with etcd. With `service`, its tasks must instead be running and
    up to date."""
    no_drops: tuple[str, ...] = ()
    """Reasons of `shoal drops` that must not have occurred since the start."""
    drops: tuple[str, ...] = ()
    """Reasons that must each have occurred."""
    within: Seconds = seconds(0.0)
    """How long Shoal retries the check."""

    @property
    def http_request(self) -> HttpRequest:
        """The HTTP request that this step sends to the URL in its `fetches` key."""
        return HttpRequest(self.fetches, self.method, self.body, self.status)
