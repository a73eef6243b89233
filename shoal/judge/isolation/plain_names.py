"""Names the anomalies of transactions in plain words."""

from collections.abc import Sequence

_WORDS = {
    "malformed-answer": "malformed answer",
    "garbage-read": "read of a value that nobody wrote",
    "duplicate-elements": "doubled append",
    "internal": "read that contradicts its own transaction",
    "G0": "cycle of overwrites",
    "G1a": "read of a failed transaction",
    "G1b": "read of half a transaction",
    "incompatible-order": "reads in different orders",
    "G1c": "cycle of reads and overwrites",
    "G-single": "read skew",
    "G-nonadjacent": "long fork",
    "lost-update": "lost update",
    "non-repeatable-read": "non-repeatable read",
    "G2-item": "write skew",
    "G-single-realtime": "stale read",
    "G-single-process": "stale read within a session",
}
_ORDERS = {"realtime": "against the order in time", "process": "against the order of a session"}
NAMED_MAX = 2


def readable_anomaly_name(anomaly: str) -> str:
    """Return an anomaly's plain name, followed by its code if that differs: "write skew (G2-item)"."""
    cycle, _, order = anomaly.rpartition("-")
    words = _WORDS.get(anomaly) or f"{_WORDS[cycle]} {_ORDERS[order]}"
    return words if words.replace(" ", "-") == anomaly else f"{words} ({anomaly})"


def summarize_anomalies(anomalies: Sequence[str]) -> str:
    """Summarize a list of isolation anomalies in plain words for the user.

    A short list is spelled out. A long list becomes "5 kinds of anomaly, such as ...", where the example is
    preferably a dependency cycle, because the report has diagrams of cycles.
    """
    if len(anomalies) <= NAMED_MAX:
        return " and ".join(map(readable_anomaly_name, anomalies))
    cycles = (name for name in anomalies if name.startswith("G") and name not in ("G1a", "G1b"))
    return f"{len(anomalies)} kinds of anomaly, such as {readable_anomaly_name(next(cycles, anomalies[0]))}"
