"""Mistakes in right/commit.py that need certain faults at certain moments, as pairs of old and new text."""

from pathlib import Path

RIGHT = (Path(__file__).parent / "right/commit.py").read_text()
NEVER_ASKS = ("node.after(2.5, lambda: inquire(txn))", "pass")
MISTAKES = {
    "a node that knows nothing says aborted, and votes yes later": [
        ('enter(txn, "aborted")  # a promise to vote no', "pass")
    ],
    "an undecided coordinator says aborted": [
        ('!= "prepared":', '!= "prepared" or txn in clients:'),
        ('state=states.get(txn, "aborted")', 'state=states[txn].replace("prepared", "aborted")'),
    ],
    "a late vote commits": [
        ("    if txn in clients:\n        votes", "    if txn in votes:\n        votes"),
        ('decide(txn, "committed")', 'states.pop(txn), decide(txn, "committed")'),
    ],
    "an abort that overtakes its prepare is ignored": [
        ('enter(message["txn"], message', 'message["txn"] in states and enter(message["txn"], message'),
        NEVER_ASKS,
    ],
    "one confirmation is enough": [('.remove(message["src"])', ".clear()"), NEVER_ASKS],
    "the decision is saved after it is sent": [
        ("    enter(txn, state)\n    if txn in clients:\n        tell(txn)\n",
         "    if txn in clients:\n        states[txn] = state\n        tell(txn)\n"
         '        save("all", [states, untold])\n'),
    ],
    "a decision is confirmed before it is saved": [
        ('    enter(message["txn"], message["state"])\n', ""),
        ('"done", txn=message["txn"])',
         '"done", txn=message["txn"]), enter(message["txn"], message["state"])'),
    ],
    "a restart does not repeat a commit": [
        ("if txn in untold:", 'if txn in untold and states[txn] != "committed":'),
        NEVER_ASKS,
    ],
}  # fmt: skip


def with_mistake(name):
    """Return the text of the program with one of the mistakes."""
    text = RIGHT
    for old, new in MISTAKES[name]:
        assert old in text
        text = text.replace(old, new)
    return text
