"""Builds the facts of a run. Unless a case says otherwise, web, db, probe and other run all the time."""

import math
import re
from typing import NamedTuple

import pytest

from shoal.runs.checks.automatic.facts import Disturbance, ExpectedEnd, Facts
from shoal.runs.checks.automatic.programs import Program
from shoal.scenario.results.result import StepResult
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema import model
from shoal.testbed.contacts import Contact
from shoal.testbed.exits import ProgramExit

SEGFAULT, KILLED, TERMINATED = 139, 137, 143
CALLS_DB, CALLS_WEB = Contact("web", "db", 0), Contact("probe", "web", 0)


class Command(NamedTuple):
    disturbance: Disturbance


def facts(*parts, now=100, is_simulated=True, stalls=(), changed_role=(), settle=20, **keys):
    """Return the facts with these programs, contacts, faults, commands and expectations."""

    def all_of(kind):
        return [part for part in parts if isinstance(part, kind)]

    usual = [program(name, up=-1) for name in ("web", "db", "probe", "other")]
    return Facts(
        scenario=model.Scenario(title="t", settle=settle, **keys),
        is_simulated=is_simulated,
        now=now,
        programs={one.name: one for one in usual + all_of(Program)},
        contacts=all_of(Contact),
        faults=all_of(Disturbance),
        commands=[part.disturbance for part in all_of(Command)],
        expected_ends=all_of(ExpectedEnd),
        stalls=stalls,
        changed_role=changed_role,
    )


def program(name, *exits, up=None, on="node-1", service="", **fields):
    """Return a program that is down, or has been running since the time ``up``."""
    aliases = frozenset({service} - {""})
    return Program(
        name=name,
        exits=exits,
        running_since=up,
        nodes=frozenset({on}),
        swarm_service=service,
        aliases=aliases,
        **fields,
    )


def job(*exits, **fields):
    """Return web as a program that the scenario does not use."""
    return program("web", *exits, **fields)


def web(*exits, **fields):
    return job(*exits, is_server=True, **fields)


def db(*exits, **fields):
    return program("db", *exits, **fields)


def end(at=50, code=1, since=0, **fields):
    return ProgramExit(since, at, code, **fields)


def stopped(at=50, code=KILLED, since=0):
    return end(at, code, since, is_stopped=True)


def panic(at=50, since=0):
    return end(at, 2, since, is_panic=True, message="panic: boom")


def fault(targets, began=45, ended=55, what="fault", **fields):
    return Disturbance(what=what, began=began, ended=ended, targets=frozenset(targets.split()), **fields)


def kill(targets, began=45, ended=55):
    return fault(targets, began, ended, "kill", takes_down=True)


def stop(targets, began=45):
    return fault(targets, began, math.inf, "stop", takes_down=True)


def command(target, began=48, ended=49, signals=(), what="command"):
    return Command(fault(target, began, ended, what, signals=frozenset(signals)))


def seen(name="web", at=51, *, failed=True):
    return ExpectedEnd(name, at, "a step", failed)


def done(began=10, what="step", **fields):
    return StepResult(number=0, kind="", what=what, began=began, ended=began + 1, **fields)


def operation(kind, at, outcome="ok", container="web", **fields):
    return OperationResult(
        client="c",
        function=kind,
        kind=kind,
        began=at,
        ended=at + 0.5,
        outcome=outcome,
        container=container,
        **fields,
    )


def gist(outcome):
    """Return the state of an outcome, with its waiver and its certainty."""
    if outcome.state == "waived":
        return "waived by " + re.sub(r'^"(.*)" at \S+ s$', r"\1", outcome.waived_by)
    is_certain = any(finding.is_certain for finding in outcome.verdict.findings)
    return outcome.state + (" for certain" if is_certain else "")


def cases(table):
    """Parametrize a test with a table of the form {expected: {name of the case: given}}."""
    rows = [
        pytest.param(given, expected, id=name)
        for expected, group in table.items()
        for name, given in group.items()
    ]
    return pytest.mark.parametrize(("given", "expected"), rows)
