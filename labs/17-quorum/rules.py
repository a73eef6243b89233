"""The requests and the rule of the runs with an adversary. Each value is written once."""

from dataclasses import replace

from shoal.judge import Outcome, Register, linearizable

REQUESTS_PER_KEY = 25


def request(rng, history):
    key = max(0, len(history) // REQUESTS_PER_KEY - (rng.random() < 0.2))
    if rng.random() < 0.3:
        return {"type": "write", "key": key, "value": rng.randrange(1000) * 1000 + len(history)}
    return {"type": "read", "key": key}


def read_all(history):
    return [{"type": "read", "key": key} for key in range(len(history) // REQUESTS_PER_KEY + 1)]


def one_register(history):
    return linearizable(
        [plain(one) for one in history if one.key], Register(), must_read=True, every_key=True
    )


def plain(one):
    is_read = one.function == "read" and one.outcome is Outcome.OK
    return replace(
        one, argument=one.argument.get("value"), result=one.result.get("value") if is_read else None
    )
