"""The requests and the rule of the runs "retries" and "adversary"."""

from dataclasses import replace

from shoal.judge import IMPOSSIBLE, Model, linearizable


def request(rng, history):
    kind = rng.choice(("deposit", "withdraw", "withdraw", "balance"))
    return {"type": kind} | ({} if kind == "balance" else {"amount": rng.randint(1, 99)})


def last_balance(history):
    return [{"type": "balance"}]


class Account(Model):
    initial, reads, knows_clients = 0, frozenset({"balance"}), False

    def step(self, balance, one):
        after = balance + {"deposit": 1, "withdraw": -1, "balance": 0}[one.function] * (one.argument or 0)
        if after < 0:
            return balance if one.returned("error 22") else IMPOSSIBLE
        return after if one.returned(after) else IMPOSSIBLE


def exactly_once(history):
    return linearizable([plain(one) for one in history if one.client != "nemesis"], Account(), every_key=True)


def plain(one):
    result = one.result or {}
    shown = f"error {result['code']}" if "code" in result else result.get("balance")
    return replace(one, argument=one.argument.get("amount"), result=shown)
