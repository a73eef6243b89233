"""The requests and the rule of the runs with an adversary."""

from shoal.judge import Outcome, Undecided

FINAL = ("committed", "aborted")


def request(rng, history):
    begun = sum(one.function == "commit" for one in history)
    kind = rng.choice(("commit", "commit", "veto", "status", "status"))
    back = 0 if kind == "commit" else rng.choice((0, 1, 1, 2, 4))
    return {"type": kind, "txn": f"t{max(0, begun - back)}"}


def ask_all(history):
    return [
        {"type": "status", "txn": one.argument["txn"], "last": True}
        for one in history
        if one.function == "commit"
    ]


def claim(one):
    """Return the state that an answer shows."""
    return (
        one.result.get("state")
        if one.function != "veto"
        else "prepared"
        if "code" in one.result
        else "aborted"
    )


def says(one):
    return f"{one.server} answers {one.function} with {one.result or 'ok'} at {one.end:.2f} s"


def is_answered(history):
    commits = [one for one in history if one.function == "commit"]
    assert any(one.outcome is Outcome.OK for one in commits), (
        "commit gets no answer",
        *commits,
    )


def atomic(history):
    answers = [one for one in history if one.client != "nemesis" and one.outcome is Outcome.OK]
    begun = {one.argument["txn"]: one.begin for one in history if one.function == "commit"}
    decided, shown = {}, {}
    for one in sorted(answers, key=lambda one: one.end):
        txn, state = one.argument["txn"], claim(one)
        allowed = FINAL if one.function == "commit" else ("none", "prepared", *FINAL)
        assert state in allowed, (f"{txn}: {says(one)}, which is none of {', '.join(allowed)}", one)
        is_early = state in ("prepared", "committed") and begun.get(txn, one.end) >= one.end
        assert not is_early, (f"{txn}: {says(one)}, before anybody has asked to commit it", one)
        if state in FINAL:
            first = decided.setdefault(txn, one)
            assert claim(first) == state, (f"{txn}: {says(first)}, but {says(one)}", first, one)
        if one.function == "status":
            earlier = shown.setdefault((txn, one.server), one)
            is_kept = claim(earlier) not in FINAL or state == claim(earlier)
            assert is_kept, (f"{txn}: {says(earlier)}, but later {says(one)}", earlier, one)
            shown[txn, one.server] = one
    for one in answers:
        if one.argument.get("last"):
            txn = one.argument["txn"]
            assert claim(one) != "prepared", (f"{txn}: long after the last fault, {says(one)}", one)
            if (first := decided.get(txn)) and claim(first) == "committed":
                assert claim(one) == "committed", (
                    f"{txn}: {says(first)}, but in the end {says(one)}",
                    first,
                    one,
                )
    if not decided:
        raise Undecided("no transaction was decided")
