"""The requests and the rules of the random runs."""

from shoal.judge import Outcome, Undecided

FINAL = ("committed", "aborted")
ANSWER_S = 4.1
"""The text's 4 s, and the ways of the request and its answer."""
AT_ONCE_S = 0.25
"""The text's 0.2 s, and these ways."""


def request(rng, history):
    begun = sum(asked.function == "commit" for asked in history)
    kind = rng.choice(("commit", "commit", "veto", "status", "status"))
    back = 0 if kind == "commit" else rng.choice((0, 1, 1, 2, 4))
    return {"type": kind, "txn": f"t{max(0, begun - back)}"}


def ask_all(history):
    return [
        {"type": "status", "txn": asked.argument["txn"]} for asked in history if asked.function == "commit"
    ]


def answers_in(history):
    answers = [asked for asked in history if asked.client != "nemesis" and asked.outcome is Outcome.OK]
    return sorted(answers, key=lambda answer: answer.end)


def claim(answer):
    """Return the state that an answer shows. A refused veto shows none for sure."""
    if answer.function == "veto":
        return None if "code" in answer.result else "aborted"
    return answer.result.get("state")


def says(answer):
    asked = f"{answer.function} of {answer.argument['txn']}"
    return f"{answer.server} answers {asked} with {answer.result or 'ok'} at {answer.end:.2f} s"


def in_time(history):
    """This holds only in runs without crashes and freezes."""
    for asked in history:
        if asked.client != "nemesis":
            said = f"{asked.server} gets {asked.function} of {asked.argument['txn']} at {asked.begin:.2f} s"
            is_in_time = asked.outcome is Outcome.OK and asked.end - asked.begin <= ANSWER_S
            assert is_in_time, (f"{said}, and has not carried it out 4 s later", asked)


def known_states(history):
    begun = {asked.argument["txn"]: asked.begin for asked in history if asked.function == "commit"}
    for answer in answers_in(history):
        if answer.function == "veto":
            continue
        allowed = FINAL if answer.function == "commit" else ("none", "prepared", *FINAL)
        assert claim(answer) in allowed, (f"{says(answer)}, which is none of {', '.join(allowed)}", answer)
        if claim(answer) in ("prepared", "committed"):
            is_begun = begun.get(answer.argument["txn"], answer.end) < answer.end
            assert is_begun, (f"{says(answer)}, before anybody has asked to commit it", answer)


def takes_vetoes(history):
    begun = {asked.argument["txn"]: asked.begin for asked in history if asked.function == "commit"}
    for answer in answers_in(history):
        if answer.function == "veto" and "code" in answer.result:
            is_begun = begun.get(answer.argument["txn"], answer.end) < answer.end
            assert is_begun, (f"{says(answer)}, before anybody has asked for its vote", answer)


def atomic(history):
    decided = {}
    for answer in answers_in(history):
        if claim(answer) in FINAL:
            first = decided.setdefault(answer.argument["txn"], answer)
            assert claim(first) == claim(answer), (f"{says(first)}, but {says(answer)}", first, answer)
    if not decided:
        raise Undecided("no transaction was decided")


def stays_final(history):
    shown = {}
    for answer in answers_in(history):
        if answer.function == "status":
            place = answer.argument["txn"], answer.server
            if earlier := shown.get(place):
                assert claim(earlier) == claim(answer), (
                    f"{says(earlier)}, but {says(answer)}",
                    earlier,
                    answer,
                )
            if claim(answer) in FINAL:
                shown[place] = answer


def remembers(history):
    """Only a node that has never heard of a transaction may show none."""
    heard = {}
    for answer in answers_in(history):
        place = answer.argument["txn"], answer.server
        earlier = heard.get(place)
        if earlier and answer.function == "status" and earlier.end < answer.begin:
            assert claim(answer) != "none", (f"{says(earlier)}, but {says(answer)}", earlier, answer)
        has_voted_yes = claim(answer) == "prepared" or (answer.function == "veto" and "code" in answer.result)
        if has_voted_yes:
            heard.setdefault(place, answer)


def settles(history):
    answers = answers_in(history)
    committed = {answer.argument["txn"]: answer for answer in answers[::-1] if claim(answer) == "committed"}
    for answer in answers:
        if answer.phase == "final":
            assert claim(answer) != "prepared", (f"10 s after the last fault, {says(answer)}", answer)
            if first := committed.get(answer.argument["txn"]):
                assert claim(answer) == "committed", (f"{says(first)}, but {says(answer)}", first, answer)


def commits_again(history):
    """After the first heal, requests come only while no fault is active."""
    healed_at = min(fault.begin for fault in history if fault.function == "heal")
    vetoed = {asked.argument["txn"] for asked in history if asked.function == "veto"}
    for answer in answers_in(history):
        if answer.function == "commit" and answer.begin > healed_at and answer.argument["txn"] not in vetoed:
            assert claim(answer) == "committed", (f"without a veto or a fault, {says(answer)}", answer)


def at_once(history):
    """The median counts, so that one slow answer of a program in real time costs no point."""
    answers = [asked for asked in history if asked.client != "nemesis" and asked.outcome is Outcome.OK]
    for function in sorted({answer.function for answer in answers} - {"commit"}):
        same = [answer for answer in answers if answer.function == function]
        middle = sorted(same, key=lambda answer: answer.end - answer.begin)[len(same) // 2]
        waited_s = middle.end - middle.begin
        assert waited_s <= AT_ONCE_S, (f"{middle.server} answers {function} after {waited_s:.2f} s", middle)
