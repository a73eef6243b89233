"""The functions that lab.yaml names. A history is a list of shoal.judge.Operation."""

from shoal.judge import Outcome, Undecided


def offer(rng, history):
    return {"type": "offer", "number": len(history) * 10 + rng.randrange(20)}


def ask_for_largest(history):
    return [{"type": "largest"}]


def all_agree(history):
    answers = [answer for answer in history if answer.phase == "final" and answer.outcome is Outcome.OK]
    if not answers:
        raise Undecided("no node has answered")
    first = answers[0]
    for answer in answers:
        said = f"{first.server} answers {first.result}, but {answer.server} answers {answer.result}"
        assert answer.result == first.result, (said, first, answer)
