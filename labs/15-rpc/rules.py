"""The requests and the rules of the random runs."""

from collections import defaultdict
from dataclasses import replace

from shoal.judge import IMPOSSIBLE, Model, Outcome, linearizable


def request(rng, history):
    kind = rng.choice(("deposit", "deposit", "withdraw", "withdraw", "withdraw", "balance"))
    if kind == "balance":
        return {"type": kind}
    return {"type": kind, "amount": rng.choice((10, rng.randint(1, 99)))}


def last_balance(history):
    return [{"type": "balance"}]


class Account(Model):
    initial, reads, knows_clients = 0, frozenset({"balance"}), False

    def step(self, balance, operation):
        sign = {"deposit": 1, "withdraw": -1, "balance": 0}[operation.function]
        after = balance + sign * (operation.argument or 0)
        if after < 0:
            return balance if operation.returned("error 22") else IMPOSSIBLE
        return after if operation.returned(after) else IMPOSSIBLE


def said(operation):
    result = operation.result or {}
    return f"error {result['code']}" if "code" in result else result.get("balance")


def with_answers(history):
    """Yield each request of a client, with all answers that the node sent while the client waited."""
    sent = defaultdict(list)
    for answer in history:
        if answer.client == "network":
            sent[answer.argument["src"], answer.argument["msg_id"]].append(answer)
    msg_ids = defaultdict(int)
    for asked in history:
        if asked.client not in ("network", "nemesis"):
            msg_ids[asked.client] += 1
            yield (
                asked,
                [answer for answer in sent[asked.client, msg_ids[asked.client]] if answer.end <= asked.end],
            )


def same_answer(history):
    for asked, answers in with_answers(history):
        for again in answers[1:]:
            sentence = (
                f"{asked.client}'s {asked.function} with msg_id {again.argument['msg_id']} is answered with "
                f"{said(answers[0])} at {answers[0].end:.2f} s, and with {said(again)} at {again.end:.2f} s"
            )
            assert said(again) == said(answers[0]), (sentence, asked)


def exactly_once(history):
    """A request has happened when its answer is first sent, even if it is lost. This shortens the search."""
    operations = []
    for asked, answers in with_answers(history):
        end = asked.end
        if asked.outcome is Outcome.OK:
            end = next((answer.end for answer in answers if said(answer) == said(asked)), end)
        operations.append(replace(asked, argument=asked.argument.get("amount"), result=said(asked), end=end))
    return linearizable(operations, Account(), every_key=True)
