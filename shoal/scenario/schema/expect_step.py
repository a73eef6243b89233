"""Defines the step `expect`, which checks a condition at a point of a scenario's timeline."""

from __future__ import annotations

from typing import Literal

import msgspec

from shoal.scenario.schema.http_request import HttpRequest, Method, Statuses
from shoal.scenario.schema.step import Step
from shoal.scenario.schema.values import Seconds, seconds


class ExpectStep(Step, tag="expect", frozen=True, kw_only=True):
    """Checks a condition, such as that one container can reach another."""

    source: str = msgspec.field(name="from", default="")
    """The container that sends the ping, the DNS query or the HTTP request."""
    to: str = ""
    """The container, service or address for `reachable` and `throughput`."""
    reachable: bool | None = None
    """If true, the target `to` must answer a ping. If false, neither its name nor any of its addresses may
    answer. During `name-server-silent`, only the name counts."""
    resolves: str = ""
    """A name that `from` looks up in DNS."""
    addresses: tuple[str, ...] | None = None
    """The addresses that `resolves` must return; with an empty list, the name must not exist. A container's
    name stands for its addresses in a shared network."""
    fetches: str = ""
    """An address or URL that `from` must fetch over HTTP."""
    method: Method | None = None
    """The HTTP method; by default GET, or POST with a `body`."""
    body: str | None = None
    """The body of the HTTP request. It is sent as JSON if it begins with `{` or `[`, else as a form."""
    status: Statuses | None = None
    """The expected HTTP status; by default any below 400."""
    throughput: float = 0.0
    """The minimum TCP throughput between `from` and `to`, in bits per second."""
    service: str = ""
    """The service that `running`, `on`, `update`, `task_error` and `converged` refer to."""
    running: int | None = None
    """How many tasks must be running."""
    on: tuple[str, ...] | None = None
    """The service's tasks must run on exactly these hosts."""
    update: Literal["updating", "paused", "completed", "rollback_paused", "rollback_completed"] | None = None
    """The state that the service's last update must have, as `docker service inspect` shows it."""
    task_error: str = ""
    """A task of the service must have an error with this text, as `docker service ps` shows it."""
    converged: bool = False
    """All running hosts must be up to date with etcd. With `service`, its tasks must instead be running and
    up to date."""
    no_drops: tuple[str, ...] = ()
    """Reasons of `shoal drops` that must not have occurred since the start."""
    drops: tuple[str, ...] = ()
    """Reasons of `shoal drops` that must each have occurred since the start."""
    within: Seconds = seconds(0.0)
    """How long Shoal retries the check."""

    @property
    def http_request(self) -> HttpRequest:
        """The HTTP request that this step sends to the URL in its `fetches` key."""
        return HttpRequest(self.fetches, self.method, self.body, self.status)
