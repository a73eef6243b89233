"""Tells what a failed call of the Engine API means for the verdict."""

from collections.abc import Collection

from shoal.docker.api.errors import EngineApiError
from shoal.testbed.failure_facts import INVALID_REQUEST, FailureFacts


class ImageUnavailable(EngineApiError):
    """A host lacks an image, and its registry lacks or refuses it."""


def request_failure(error: EngineApiError, certain: Collection[int] = INVALID_REQUEST) -> FailureFacts:
    """Return the facts about a failed call. No delay explains the statuses in ``certain``."""
    if isinstance(error, ImageUnavailable):
        return FailureFacts("no image", is_certain=True)
    cause = f"HTTP {error.status}" if error.status else "no response"
    return FailureFacts(cause, is_certain=error.status in certain)
