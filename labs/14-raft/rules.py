"""The requests and the rule of the runs "adversary". Each value is written once, so a lost write shows."""

from dataclasses import replace

from shoal.judge import CasRegister, Outcome, linearizable

REQUESTS_PER_KEY = 15
ABSENT = 20


def request(rng, history):
    key = max(0, len(history) // REQUESTS_PER_KEY - rng.choice((0, 0, 1, 2)))
    written = [one.argument.get("value", one.argument.get("to")) for one in history if one.key == str(key)]
    known = [value for value in written if value is not None][-2:]
    kind = rng.choice(("read", "read", "write", "cas" if known else "write"))
    if kind == "cas":
        return {"type": kind, "key": key, "from": rng.choice(known), "to": len(history)}
    return {"type": kind, "key": key} | ({"value": len(history)} if kind == "write" else {})


def read_all(history):
    return [{"type": "read", "key": key} for key in range(len(history) // REQUESTS_PER_KEY + 1)]


def one_store(history):
    operations = [as_register(one) for one in history if one.key]
    return linearizable(operations, CasRegister(), must_read=True, every_key=True)


def as_register(one):
    result = one.result if one.outcome is Outcome.OK else {}
    if one.function == "read":
        return replace(
            one, argument=None, result=None if result.get("code") == ABSENT else result.get("value", result)
        )
    if one.function == "write":
        outcome = Outcome.FAILED if "code" in result else one.outcome
        return replace(one, argument=one.argument["value"], result=None, outcome=outcome)
    return replace(
        one, argument=(one.argument["from"], one.argument["to"]), result=False if "code" in result else None
    )
