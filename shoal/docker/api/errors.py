"""The errors of the Engine API's client."""

import json
import re

from shoal.testbed.response import Response


class EngineApiError(Exception):
    """A request has failed. The message is the host's error, or says why no response came."""

    def __init__(self, message: str, status: int = 0, *, is_late: bool = False) -> None:
        super().__init__(message)
        self.status = status
        """The HTTP status; 0 if there was none."""
        self.is_late = is_late
        """Whether the client has stopped waiting for a host that may only be slow."""

    @classmethod
    def of_response(cls, response: Response) -> EngineApiError:
        """Return the error that a response reports."""
        try:
            message = str(json.loads(response.body)["message"])
        except ValueError, KeyError, TypeError:
            text = response.body.decode(errors="replace").strip()
            message = f"HTTP {response.status}: {text or 'no message'}"
        return cls(message, response.status)


class CommandNotStarted(EngineApiError):
    """A command could not be started, so it has certainly had no effect."""


def with_container_name(text: str, container: str) -> str:
    """Put a container's name into the Engine API's error about it, which has its id of 64 characters."""
    return re.sub(r"(?<=ontainer )[0-9a-f]{64}\b", lambda _: container, text)
