"""Draws a wrong part with its repair from a seed, and checks what `shoal try` says of them."""

import random
from dataclasses import replace
from typing import NamedTuple

from tests.tools.known_truth.projects import stores
from tests.tools.known_truth.projects.build import Project
from tests.tools.known_truth.projects.model import (
    OTHERS,
    PAYMENT_STYLES,
    REACTIONS,
    RESULTS,
    ROLLBACKS,
    WAIT_S,
    Batch,
    Checkout,
    Daemon,
    Handler,
    Lock,
    Payment,
)

PLACES = {"notes": 8, "job": 7, "lock": 2, "daemon": 2, "batch": 1, "payment": 7, "checkout": 3}
"""How often each place has the bug."""


class Twins(NamedTuple):
    place: str
    wrong: object
    right: object


class Checked(NamedTuple):
    """What `shoal try` has said of one project."""

    truth: str
    word: str
    is_named: bool
    description: str


def draw_twins(chance, place):
    """Return a part with one bug, and a right part that differs in as little as possible."""
    while True:
        if place == "lock":
            wrong = Lock(chance.choice([None, int(WAIT_S) + 4, 86400]))
            repairs = [Lock(2), Lock(int(WAIT_S) - 2)]
        elif place == "payment":
            style, key = chance.choice(list(PAYMENT_STYLES)), chance.choice(["new", "none"])
            wrong = Payment(style, key, chance.choice(["empty", "word", "id"]))
            repairs = [replace(wrong, key="same")]
            if style in ("header", "body", "put") and chance.random() < 0.5:
                wrong = replace(wrong, key="same", ledger="without it")
                repairs = [replace(wrong, ledger="with the key")]
        elif place == "checkout":
            wrong = Checkout(chance.choice(ROLLBACKS)[0], (), attempts=2)
            repairs = [Checkout(takes, undo, attempts) for takes, undo in ROLLBACKS for attempts in (1, 2)]
        elif place == "batch":
            wrong = Batch(chance.choice([12, 20, WAIT_S + 2, 45]), chance.choice([1, 139]))
            repairs = [replace(wrong, code=0)]
        elif place == "daemon":
            codes, policies = [0, 1, 139], ["no", "on-failure", "always"]
            wrong = Daemon(chance.choice(codes), chance.choice([None, *codes]), chance.choice(policies))
            repairs = [replace(wrong, code=code) for code in codes] + [replace(wrong, next_code=None)]
            repairs += [replace(wrong, restart=policy) for policy in policies]
        else:
            wrong = _draw_handler(chance, is_job=place == "job")
            repairs = _handlers_like(wrong)
        if wrong.bug() is not None and (repairs := [part for part in repairs if part.bug() is None]):
            return Twins(place, wrong, chance.choice(repairs))


def _draw_handler(chance, *, is_job):
    """Return a handler in which only one call has a special reaction, so that no bug hides another."""
    calls = [chance.choice(RESULTS), *chance.sample(OTHERS, chance.randrange(3))]
    chance.shuffle(calls)
    special = chance.choice(calls)
    reactions = [chance.choice(REACTIONS) if call == special else "fail" for call in calls]
    back_off_s = chance.choices([1.0, WAIT_S - 6, WAIT_S + 6, 600.0], [60, 37, 2, 1])[0] if is_job else 1.0
    return Handler(tuple(zip(calls, reactions, strict=True)), is_job, back_off_s)


def _handlers_like(handler):
    idempotent = tuple(("add" if call == "append" else call, reaction) for call, reaction in handler.calls)
    variants = [idempotent] * 3 + [
        tuple((call, other if reaction != "fail" else reaction) for call, reaction in handler.calls)
        for other in REACTIONS
    ]
    return [replace(handler, calls=calls) for calls in variants]


def _draw_project(chance, places):
    has_job = "job" in places
    return Project(
        parts=(),
        protocol=chance.choice(stores.PROTOCOLS),
        polls=chance.random() < 0.6,
        has_fixed_names=not has_job and chance.random() < 0.25,  # a late job would write into the next run
        stops_at_first_failure=chance.random() < 0.5,
        runner=chance.choices(["script", "pytest", "split"], [2, 1, 1])[0],
        counts=chance.random() < 0.6,
    )


def drawn_project(seed):
    """Return a project. An odd seed has the bug, and the following seed its repair."""
    chance = random.Random((seed + 1) // 2)
    (place,) = chance.choices(list(PLACES), list(PLACES.values()))
    twins = draw_twins(chance, place)
    return replace(_draw_project(chance, [place]), parts=((place, twins.wrong if seed % 2 else twins.right),))


def check_project(seed):
    project = drawn_project(seed)
    ((_, part),), result = project.parts, project.tried()
    bug = part.bug()
    call = bug or ""
    if isinstance(part, Handler | Lock) and bug:
        call = "SET" if bug == "lock" else stores.kind_of(bug, project.protocol)
    errors = [found for found in result.findings if found.fails_run]
    is_named = any(found.service == part.service and call in f"{found.call} {found.id}" for found in errors)
    # Where only the callee knows what a call does, a doubled write is named without an error.
    doubled = [
        seen for seen in result.unexplained if seen.id.endswith("repeated-write") and call in seen.summary
    ]
    is_named |= bool(doubled) and (isinstance(part, Payment) or not project.counts)
    truth = "right" if bug is None else "wrong"
    return [Checked(truth, result.verdict.word, is_named, _describe(seed, project, result))]


def check_pair(seed):
    """Accept the ids of one bug, and try it again, another bug, and both. The later runs have more copies."""
    chance = random.Random(seed)
    places = chance.choice([("notes", "payments"), ("notes", "job"), ("lock", "payments"), ("job", "daemon")])
    known, other = (draw_twins(chance, place) for place in chance.sample(places, 2))
    base = _draw_project(chance, places)

    def project(*planted):
        parts = {one.place: one.wrong if one in planted else one.right for one in (known, other)}
        return replace(base, parts=tuple((place, parts[place]) for place in places))

    first = project(known).tried()
    accepted = tuple(seen.id for seen in (*first.findings, *first.unexplained))
    checks = []
    for truth, planted in (("accepted", [known]), ("other bug", [other]), ("both bugs", [known, other])):
        result = project(*planted).tried(accepted=accepted, copies=3)
        description = f"{_describe(seed, project(*planted), result)}\n  accepted: {accepted}"
        doubled = [
            seen for seen in result.unexplained if seen.id.endswith("repeated-write") and not seen.is_accepted
        ]
        is_named = result.verdict.word == "failed" or (bool(doubled) and not base.counts)
        checks.append(Checked(truth, result.verdict.word, is_named, description))
    return checks


def _describe(seed, project, result):
    ids = [seen.id for seen in (*result.findings, *result.unexplained)]
    return f"seed {seed}: {project}\n  {ids} {' '.join(result.verdict.undecided)[:400]}"
