"""The requests and the rule of the run "adversary"."""

from shoal.judge import Outcome

NOTICE_S = 24
"""Twice the text's 12 s: a node that returns can pass on news that others have missed."""


def members(rng, history):
    return {"type": "members"}


def knows_who_lives(history):
    """A node that has run for a while names those that have run as long, and none that was away as long."""
    away, since = set(), {}
    for one in history:
        if one.client == "nemesis" and one.server:
            (away.add if one.function in ("crash", "pause") else away.discard)(one.server)
            since[one.server] = one.begin
        elif one.function == "members" and one.outcome is Outcome.OK:
            steady = {f"n{n}" for n in range(1, 6) if one.begin - since.get(f"n{n}", -12) > NOTICE_S}
            if one.server not in steady - away:
                continue
            alive = one.result.get("alive")
            said = f"at {one.end:.2f} s, {one.server} says that {alive} live"
            assert isinstance(alive, list), (f"{said}, which is no list", one)
            for node in sorted(steady):
                truth = "has been away" if node in away else "has been running"
                assert (node in alive) != (node in away), (
                    f"{said}, but {node} {truth} since {since.get(node, 0):.2f} s",
                    one,
                )
