"""The requests and the rule of the runs with an adversary.

Half of the keys get each value once, so a lost write shows. In the others, two values take turns.
"""

from dataclasses import replace

from shoal.judge import Outcome, Register, linearizable

REQUESTS_PER_KEY = 25


def request(rng, history):
    key = max(0, len(history) // REQUESTS_PER_KEY - (rng.random() < 0.1))
    if rng.random() >= 0.3:
        return {"type": "read", "key": key}
    if key % 2:
        value = sum(earlier.function == "write" and earlier.key == str(key) for earlier in history) % 2
    else:
        value = rng.randrange(1000) * 1000 + len(history)
    return {"type": "write", "key": key, "value": value}


def read_all(history):
    return [{"type": "read", "key": key} for key in range(len(history) // REQUESTS_PER_KEY + 1)]


def one_register(history):
    return linearizable(
        [plain(operation) for operation in history if operation.key],
        Register(),
        must_read=True,
        every_key=True,
    )


def plain(operation):
    is_read = operation.function == "read" and operation.outcome is Outcome.OK
    return replace(
        operation,
        argument=operation.argument.get("value"),
        result=operation.result.get("value") if is_read else None,
    )
