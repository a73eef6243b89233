"""Names the application protocols whose calls Shoal reads, and the classes of their replies."""

from enum import StrEnum
from typing import Literal

type ReplyClass = Literal["ok", "refused", "failed"]
"""With "refused", the callee objects to the request, as with status 404. With "failed", it has trouble
of its own, as with status 503."""
type Repeat = Literal["", "same", "keyed", "unknown", "adds"]
"""What a write does if it is executed again. A read has "".

* "same": it leaves the same data, as DELETE does.
* "keyed": it leaves the same data unless it names another key, as SET and PUT do.
* "adds": it has its effect again, as INCR and INSERT do, unless its reply says otherwise.
* "unknown": only the callee knows, as with POST.
"""


class CallProtocol(StrEnum):
    """The protocol of a connection."""

    HTTP1 = "HTTP/1"
    HTTP2 = "HTTP/2"
    GRPC = "gRPC"
    REDIS = "Redis"
    POSTGRESQL = "PostgreSQL"
    MYSQL = "MySQL"
    MONGODB = "MongoDB"
    TLS = "TLS"
    UDP = "UDP"
    UNKNOWN = "unknown"
