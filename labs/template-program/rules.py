"""The functions that lab.yaml names. A history is a list of shoal.judge.Operation."""

from shoal.judge import Outcome, Undecided


def offer(rng, history):
    return {"type": "offer", "number": len(history) * 10 + rng.randrange(20)}


def ask_for_largest(history):
    return [{"type": "largest"}]


def all_agree(history):
    answers = [one for one in history if one.function == "largest" and one.outcome is Outcome.OK]
    if not answers:
        raise Undecided("no node has answered")
    first = answers[0]
    for one in answers:
        said = f"{first.server} answers {first.result}, but {one.server} answers {one.result}"
        assert one.result == first.result, (said, first, one)
