"""A call of a ready client has failed only if the server has said that it had no effect."""

from unittest import mock

import pytest

from shoal.judge import Outcome
from shoal.scenario.ready.connection import _attempt
from shoal.scenario.ready.session import NoEffect, Unconfirmed


@pytest.mark.parametrize(
    ("error", "outcome"),
    [(NoEffect, Outcome.FAILED), (Unconfirmed, Outcome.UNKNOWN), (ConnectionResetError, Outcome.UNKNOWN)],
)
def test_the_outcome_of_a_write(error, outcome):
    write, session = mock.Mock(side_effect=error("no quorum")), mock.Mock(describe_error=str)
    assert _attempt(write, session).outcome is outcome
