"""Names the columns of runs.csv, seconds.csv, requests.csv and faults.csv."""

import re

KEYS = ("repeat", "seed")
"""With the varied names, these identify a run in every file."""
FIGURES = ("requests", "errors", "rate_per_s", "p50_s", "p95_s", "p99_s")
OF_TRAFFIC = (*FIGURES, "recovery_s", "recovery_state")
"""What runs.csv has for each entry of `traffic`."""
END_OF_RUNS = ("timing", "distorted", "distortion", "verdict_reason")
PERIODS = ("before", "during", "after")

SECONDS = ("traffic", "traffic_name", "second", "covered_s", *FIGURES, "timing")
REQUESTS = (
    "traffic",
    "sent_s",
    "latency_s",
    "ok",
    "http_status",
    "error",
    "server_number",
    "send_delay_s",
    "timing",
)
FAULTS = (
    "fault_step",
    "fault_kind",
    "fault_text",
    "start_s",
    "end_s",
    "traffic",
    "traffic_name",
    "recovery_s",
    "recovery_state",
    *(f"{period}_{figure}" for period in PERIODS for figure in FIGURES),
    "timing",
)
_FIXED = frozenset((*KEYS, "verdict", *OF_TRAFFIC, *END_OF_RUNS, *SECONDS, *REQUESTS, *FAULTS))
_PREFIX = re.compile(r"^traffic\d+_")


def prefix_of_traffic(position: int) -> str:
    """Return how the columns of an entry of `traffic` begin in runs.csv. ``position`` counts from 0."""
    return f"traffic{position + 1}_" if position else ""


def is_column(name: str) -> bool:
    """Return whether one of the files has a column of this name, which a varied name must not take."""
    return name in _FIXED or _PREFIX.sub("", name) in OF_TRAFFIC
