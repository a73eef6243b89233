"""Whether an operation of a ready client has failed or is unknown, and when its connection ends."""

import asyncio
import threading
from unittest.mock import AsyncMock, Mock

import pytest

from shoal.databases.credentials import Login
from shoal.databases.session import NoEffect, NotPrimary, Tunnels
from shoal.judge import Outcome
from shoal.runs.ready_clients.client import FOLLOWER_S, ReadyClient
from shoal.runs.ready_clients.connection import CallResult, ServerConnection
from shoal.scenario.workload_models.base import Request
from tests.tools.known_truth.replies.cases import Case
from tests.tools.known_truth.replies.play import World

OK = CallResult(Outcome.OK)
REFUSED = CallResult(Outcome.FAILED, error=NoEffect("a conflict"))
APPENDS = Request("txn", (("append", 1, 7), ("append", 2, 8)))


def scripted(monkeypatch, model, *results):
    """Return a world, its client, and the client's connection, whose calls have these results."""
    world, connection = World(Case("postgres", model)), Mock(call=AsyncMock(side_effect=results))
    monkeypatch.setattr("shoal.runs.ready_clients.client.ServerConnection", lambda *_: connection)
    return world, ReadyClient(world.unused_stores[0], "db", world, world, pytest.fail), connection


async def test_a_follower_is_asked_only_for_reads_that_may_lag_for_a_while(monkeypatch):
    world, client, _ = scripted(monkeypatch, "register", REFUSED._replace(error=NotPrimary()), OK, OK)

    async def read(*, may_lag=False):
        return (await client.perform(Request("read", None, 1), 1, None, may_lag=may_lag)).outcome

    assert [await read(), await read(), await read(may_lag=True)] == [Outcome.FAILED] * 2 + [Outcome.OK]
    await world.sleep_until(world.now() + FOLLOWER_S)
    assert await read() is Outcome.OK


async def test_a_transaction_pauses_after_each_statement(monkeypatch):
    _, client, _ = scripted(monkeypatch, "list-append", OK, OK, OK, OK)
    result = await client.perform(APPENDS, 1, pause := AsyncMock(), may_lag=False)
    assert (result.outcome, result.value, pause.await_count) == (Outcome.OK, APPENDS.argument, 2)


@pytest.mark.parametrize(("rollback", "is_cut"), [(OK, False), (CallResult(Outcome.UNKNOWN), True)])
async def test_a_refused_transaction_ends_with_a_rollback_or_with_its_connection(
    monkeypatch, rollback, is_cut
):
    _, client, connection = scripted(monkeypatch, "list-append", OK, REFUSED, rollback)
    result = await client.perform(APPENDS, 1, None, may_lag=False)
    assert (result.outcome, connection.disconnect.called) == (Outcome.FAILED, is_cut)


async def test_a_call_in_a_container_that_is_gone_has_failed():
    world = World(Case("redis", "register"))
    result = await ServerConnection(world.spec, "gone", Login(""), world, world).call(pytest.fail, 60)
    assert (result.outcome, result.said) == (Outcome.FAILED, "container gone does not run")


async def test_the_session_of_a_cancelled_call_is_not_used_again():
    world, is_over = World(Case("redis", "register")), threading.Event()
    connection = ServerConnection(world.spec, "db", Login("shop"), world, world)
    try:
        first = (await connection.call(lambda session: session, 60)).value
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(connection.call(lambda _: is_over.wait(60), 60), 0.001)
        is_over.set()
        assert (await connection.call(lambda session: session, 60)).value not in (first, None)
    finally:
        is_over.set()
        connection.disconnect()


def test_a_client_that_has_given_up_sends_nothing_on_a_late_connection():
    tunnels = Tunnels(lambda *_: None, World(Case("redis", "register")).spec)
    tunnels.open().close()
    tunnels.cut()
    with pytest.raises(ConnectionAbortedError):
        tunnels.open()
