"""Timeouts and retries for HTTP requests. Every wait has a limit, and is reported to the user."""

import asyncio
import contextlib
import email.utils
import itertools
import math
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from datetime import UTC

import aiohttp

from shoal.system.machine import timeouts

from ...images.content import Notify, TemporaryRegistryFailure

TEMPORARY = (408, 429, 500, 502, 503, 504)
"""The HTTP statuses after which a request is repeated."""
ATTEMPTS_MAX = 5
"""Consecutive attempts without progress, as many as the engine makes."""
CUTS_MAX = 100
"""The limit for all attempts of a request, including attempts that made progress."""
BACKOFF_S = 0.25
"""The pause before the first retry. Each further pause is twice as long."""
PAUSES_S_MAX = 60.0
"""The sum of the pauses without progress. If Retry-After asks for more, the request fails at once."""
FIRST_BYTE_S = 300.0
"""The timeout for the first byte. A server may fetch or store a whole layer before it answers."""
STALL_S = 20.0
"""A response that has begun, and is then silent for so long, has failed."""
NOTICE_S = 5.0
"""The interval of the messages about a silent server."""


async def discard_progress_message(_text: str) -> None:
    """Discard a progress message, for operations that have no progress stream."""


class NoResponseError(aiohttp.ClientError):
    """A server has not begun to respond within the timeout. Such a request is not retried."""


async def call_with_retries[T](
    attempt: Callable[[], Awaitable[T]], notify: Notify, done_bytes: Callable[[], int] = lambda: 0
) -> T:
    """Call ``attempt``, and retry with exponential backoff after temporary network failures.

    Gives up and re-raises the error once the number of failures or the total backoff time reaches its limit.
    These limits start afresh whenever the transfer makes progress, as reported by ``done_bytes()``. There are
    never more than CUTS_MAX attempts.
    """
    failures, paused_s, attempts, most = 0, 0.0, itertools.count(1), done_bytes()
    while True:
        try:
            return await attempt()
        except (TemporaryRegistryFailure, aiohttp.ClientError, TimeoutError) as error:
            if done_bytes() > most:
                failures, paused_s, most = 0, 0.0, done_bytes()
            asked_s = error.retry_after_s if isinstance(error, TemporaryRegistryFailure) else None
            pause_s = BACKOFF_S * 2**failures if asked_s is None else asked_s
            failures, paused_s = failures + 1, paused_s + pause_s
            is_spent = failures == ATTEMPTS_MAX or paused_s > PAUSES_S_MAX or next(attempts) == CUTS_MAX
            if is_spent or not _is_temporary(error):
                raise
            reason = (
                error.reason if isinstance(error, TemporaryRegistryFailure) else "the connection has failed"
            )
            seconds = math.ceil(pause_s)
            unit = "second" if seconds == 1 else "seconds"
            await notify(f"Retrying in {seconds} {unit}: {reason}")
        await asyncio.sleep(pause_s)


def _is_temporary(error: Exception) -> bool:
    if isinstance(error, aiohttp.ClientConnectorError):  # neither a bad certificate nor a firewall's refusal
        return not isinstance(error, aiohttp.ClientSSLError) and not isinstance(
            error.os_error, PermissionError
        )
    return isinstance(
        error,
        TemporaryRegistryFailure | TimeoutError | aiohttp.ClientConnectionError | aiohttp.ClientPayloadError,
    )


def retry_after_s(response: aiohttp.ClientResponse) -> int | None:
    """Return how many seconds a response's Retry-After header asks the client to wait.

    The header may be a number or a date (RFC 9110, section 10.2.3). Returns None if it is missing or invalid.
    """
    if (text := response.headers.get("Retry-After", "").strip()).isdecimal():
        return int(text[:9])
    try:
        date = email.utils.parsedate_to_datetime(text)
    except ValueError, OverflowError:
        return None
    return max(0, math.ceil(date.replace(tzinfo=date.tzinfo or UTC).timestamp() - time.time()))


@contextlib.asynccontextmanager
async def response_timeout(limit_s: float, notify: Notify) -> AsyncIterator[Callable[[], None]]:
    """Raise NoResponseError if the ``async with`` block waits more than ``limit_s`` seconds for a server.

    Meanwhile ``notify`` gets a "Waiting" message every few seconds. Yields a function that restarts the
    timeout.
    """
    limit_s *= timeouts.timeout_scale_factor()
    now, timeout = asyncio.get_running_loop().time, asyncio.timeout(limit_s)
    since, is_open = now(), True

    def restart() -> None:
        nonlocal since
        since = now()
        if is_open and not timeout.expired():  # an upload may outlive an early response
            timeout.reschedule(since + limit_s)

    async def report_waiting_periodically() -> None:
        while True:
            await asyncio.sleep(NOTICE_S)
            if (silent_s := now() - since) > NOTICE_S / 2:
                await notify(f"Waiting for an answer: {silent_s:.0f} of at most {limit_s:.0f} s")

    reporting = asyncio.create_task(report_waiting_periodically())
    try:
        async with timeout:
            yield restart
    except TimeoutError:
        if timeout.expired():
            raise NoResponseError(f"it has not answered for {limit_s:g} s") from None
        raise
    finally:
        is_open = False
        reporting.cancel()


async def body_chunks(response: aiohttp.ClientResponse, notify: Notify) -> AsyncGenerator[bytes]:
    """Yield the body of an HTTP response in chunks.

    Raises NoResponseError if the first chunk does not arrive in time, and TimeoutError on a later stall.
    """
    async with response_timeout(FIRST_BYTE_S, notify):
        piece = await response.content.readany()
    while piece:
        yield piece
        async with asyncio.timeout(STALL_S * timeouts.timeout_scale_factor()):
            piece = await response.content.readany()
