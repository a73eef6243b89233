"""A rule about the time of an answer."""

from shoal.judge import Outcome

AT_ONCE_S = 0.25
"""The text's 0.2 s, and the ways of the request and its answer."""


def at_once(history):
    """The median counts, so that one slow answer of a program in real time costs no point."""
    answers = [asked for asked in history if asked.client != "nemesis" and asked.outcome is Outcome.OK]
    for function in sorted({answer.function for answer in answers}):
        same = [answer for answer in answers if answer.function == function]
        middle = sorted(same, key=lambda answer: answer.end - answer.begin)[len(same) // 2]
        waited_s = middle.end - middle.begin
        assert waited_s <= AT_ONCE_S, (f"{middle.server} answers {function} after {waited_s:.2f} s", middle)
