"""A rule about the form of an id."""

from shoal.judge import Outcome


def text_or_number(history):
    for asked in history:
        if asked.outcome is Outcome.OK:
            given = asked.result.get("id")
            assert type(given) in (str, int, float), (f"{asked.server} gives the id {given!r}", asked)
