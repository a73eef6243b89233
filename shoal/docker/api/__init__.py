"""The one client of the Engine API. No other code, except servers, spells out a path.

Each kind of object has a module with its calls, and with the types of their results. A call is only a value,
which does nothing until it is sent. So the same call serves every engine, and both kinds of callers:

    shown = await api.send(testbed, "node-1", api.containers.inspect("web"))
    shown = EngineClient(socket).send(api.containers.inspect("web"))  # blocks
    shown.state.status

Every failure raises EngineApiError. The types have only the fields that Shoal reads; add those that you need.
To pass a document on, send ``call.whole()``.
"""

from shoal.docker.api import containers, execs, images, networks, services, swarm, system, volumes
from shoal.docker.api.call import Call, Transport, send, try_send

__all__ = [
    "Call",
    "Transport",
    "containers",
    "execs",
    "images",
    "networks",
    "send",
    "services",
    "swarm",
    "system",
    "try_send",
    "volumes",
]
