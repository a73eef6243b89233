"""What explains the exit or the outage of web at 50 s. The aftermath of an event lasts for 20 s."""

from functools import partial

import pytest

from shoal.runs.checks.automatic import excuses
from shoal.testbed.contacts import Contact
from tests.shoal.runs.checks.automatic.builders import (
    CALLS_DB,
    CALLS_WEB,
    KILLED,
    SEGFAULT,
    cases,
    command,
    db,
    end,
    facts,
    fault,
    kill,
    panic,
    program,
    seen,
    stop,
    stopped,
    web,
)

WORKED, ORDERLY = web(end(), worked_at=[40]), web(end(code=0))
RESTARTED = web(end(since=10), worked_at=[40])
alone = partial(facts, WORKED)
linked = partial(facts, WORKED, CALLS_DB, CALLS_WEB)

EXITS = {
    "fault": {
        "a fault in itself": alone(fault("web"), kill("db"), kill("web", 51)),
        "the latest of two faults": linked(kill("db", 40), fault("db"), db(end(46))),
        "a fault that seems to follow the exit": alone(fault("web", 50.03)),
        "a fault in an indirect dependency": linked(Contact("db", "other", 0), fault("other")),
        "a fault in a client of a dependency": linked(Contact("other", "db", 0), fault("other")),
        "the end of the aftermath": alone(fault("web", 5, 30)),
        "the aftermath has ten seconds at least": alone(fault("web", 5, 40), settle=1),
        "the end of a client's aftermath": linked(fault("probe", 5, 30)),
        "a panic after a client's fault": linked(web(panic(), worked_at=[29]), fault("probe", 5, 30)),
        "it has connected during the fault": linked(RESTARTED, fault("db", 5, 11)),
        "it may hold a dead connection": linked(fault("web", 5, 10)),
        "it has worked only during the fault": alone(web(end(), worked_at=[7]), fault("web", 5, 10)),
    },
    "kill": {
        "it may hold a connection to a killed database": linked(kill("db", 5, 10)),
        "it has not worked since its kill": alone(web(end(since=9), worked_at=[4]), kill("web", 5, 10)),
    },
    "stop": {
        "a dependency's old stop": linked(stop("db", 5)),
        "a client's recent stop": linked(stop("probe", 30)),
    },
    "the end of db": {
        "a dependency stays down": linked(RESTARTED, db(end(0))),
        "a dependency came back recently": linked(RESTARTED, db(end(5), up=30)),
        "a dependency has ended again": linked(RESTARTED, db(end(2), end(45, since=3), end(70, since=46))),
    },
    None: {
        "a fault in a stranger": linked(fault("other")),
        "a later fault": alone(fault("web", 50.1)),
        "a fault in a later dependency": alone(Contact("web", "db", 51), fault("db")),
        "a fault in a later client": alone(Contact("probe", "web", 51), fault("probe")),
        "a fault in a client's other link": linked(fault("probe", touches_callees=False)),
        "the aftermath is over": alone(fault("web", 5, 29)),
        "the shortest aftermath is over": alone(fault("web", 5, 39.5), settle=1),
        "a client's aftermath is over": linked(fault("probe", 5, 29)),
        "it panics after outliving a client's fault": linked(
            web(panic(), worked_at=[31]), fault("probe", 5, 30)
        ),
        "a client's old stop": linked(stop("probe", 29)),
        "a delay breaks no connection": linked(fault("db", 5, 10, breaks_connections=False)),
        "its connections are newer than the fault": linked(RESTARTED, fault("db", 5, 10)),
        "it became healthy after its kill": linked(web(end(since=9, was_healthy=True)), kill("web", 5, 10)),
        "its own earlier exit": alone(web(end(45), end(since=46))),
        "a client's exit": linked(program("probe", end(45))),
        "a dependency exits no earlier": linked(db(end(50))),
        "a dependency exited before the timeline": linked(db(end(-1))),
        "a dependency came back long ago": linked(RESTARTED, db(end(5), up=6)),
        "a dependency ran between its exits": linked(RESTARTED, db(end(5), end(70, since=6), up=71)),
    },
}
COMMANDS = {
    "command": {
        **{
            f"the orderly code {code}": facts(web(end(code=code)), command("web"))
            for code in (0, 130, 137, 143)
        },
        "the latest that fits": facts(
            ORDERLY, command("web", what="old"), command("web"), command("web", 60, 61)
        ),
        "it serves for a moment longer": facts(web(end(code=0), worked_at=[46.9]), command("web", 44, 45)),
        "a client's request": facts(ORDERLY, CALLS_WEB, command("probe")),
        "it obeys within ten seconds": facts(ORDERLY, command("web", 0, 40.1)),
        "the command seems to follow the exit": facts(ORDERLY, command("web", 50.03, 51)),
        "an error after kill": alone(command("web", signals=[15]), fault("web")),
        "the fatal signal that kill names": facts(web(end(code=SEGFAULT)), command("web", signals=[11])),
    },
    None: {
        "an error after a request": alone(command("web")),
        "an error after a kill in a client": linked(command("probe", signals=[15])),
        "another fatal signal": facts(web(end(code=SEGFAULT)), command("web", signals=[15])),
        "it has carried on": facts(web(end(code=0), worked_at=[47]), command("web", 44, 45)),
        "a client cannot send a signal": facts(web(end(code=KILLED)), CALLS_WEB, command("probe")),
        "a panic after kill": facts(web(panic()), command("web", signals=[15])),
        "it runs out of memory": facts(web(end(code=KILLED, is_out_of_memory=True)), command("web")),
        "it is unhealthy": facts(web(end(code=0, is_unhealthy=True)), command("web")),
        "a command in a stranger": linked(ORDERLY, command("other")),
        "a client's fault explains the exit": linked(ORDERLY, command("web"), fault("probe")),
        "a command in a dependency": facts(ORDERLY, CALLS_DB, command("db")),
        "a command in a later client": facts(ORDERLY, Contact("probe", "web", 51), command("probe")),
        "a fault explains the exit": facts(ORDERLY, command("web"), fault("web", 50, 50)),
        "an old command": facts(ORDERLY, command("web", 30, 39.9)),
        "a later command": facts(ORDERLY, command("web", 51, 52)),
        "a command in an earlier run": facts(web(end(code=0, since=49)), command("web")),
    },
}
TASKS = db(stopped(45), service="api"), program("other", up=0, service="api")
OUTAGES = {
    "stop": {
        "a dependency is stopped": linked(stop("other", 9), stop("db", 30)),
        "the stop seems to follow the outage": linked(stop("db", 50.03)),
        "certainty outweighs doubt": linked(stop("probe", 40), stop("db"), stop("probe", 46)),
        "a lost task is not its own replica": linked(db(up=0, service="api"), stop("db")),
        "the other task is down": linked(TASKS[0], program("other", service="api"), stop("db")),
        "the last task is stopped": linked(TASKS[0], stop("db")),
        "more than a spare task is stopped": linked(*TASKS, stop("db web")),
    },
    "perhaps stop": {
        "a dependency was stopped long before": linked(stop("db", 29)),
        "a client is stopped": linked(stop("probe", 30)),
        "a stop cuts the recovery short": linked(stop("db", 69)),
        "the recovery begins after the last fault": linked(
            fault("web"), fault("web", 46, 70), stop("db", 89)
        ),
        "a spare task is stopped with a stranger": linked(*TASKS, stop("db probe")),
        "a replica is left": linked(*TASKS, stop("db")),
    },
    "fault": {
        "a command has just ended": linked(fault("db", 35, 40, may_last=True)),
        "a command has just begun": linked(fault("db", 50, 51, may_last=True)),
    },
    "the end of db": {
        "a dependency finishes": linked(db(end(-1), end(45, 0), restart="on-failure")),
        "it finishes before a stop": linked(web(up=0), db(end(45, 0)), stop("probe", 60)),
        "a command ends a dependency": linked(db(end(49, KILLED)), command("db")),
        "a dependency may stay down": linked(db(end(45)), may_stay_down=["db"]),
        "a dependency's failure is expected": linked(db(end(45)), seen("db")),
    },
    None: {
        "a fault that is undone": linked(kill("db")),
        "a stranger is stopped": linked(stop("other")),
        "a client was stopped long before": linked(stop("probe", 29)),
        "a client is stopped later": linked(stop("probe", 51)),
        "it had time to recover before the stop": linked(fault("other", 45, 69), stop("db", 70)),
        "an old command": linked(fault("db", 35, 39, may_last=True)),
        "a later command": linked(fault("db", 51, 52, may_last=True)),
        "its own end": linked(ORDERLY),
        "a dependency crashes": linked(db(end(45))),
        "a dependency has never run": linked(db()),
        "a dependency runs again": linked(db(end(45, 0), up=46)),
        "a dependency finished before the timeline": linked(db(end(-1, 0))),
        "a dependency always restarts": linked(db(end(45, 0), restart="always")),
        "a dependency restarts unless stopped": linked(db(end(45, 0), restart="unless-stopped")),
        "a killed dependency was seen down": linked(db(stopped(45, 0)), seen("db")),
    },
}
BAD_HEALTH = {
    "stop": {"a dependency outweighs a client": linked(stop("probe", 1), stop("db", 2), stop("probe"))},
    "perhaps stop": {
        "a client is stopped": linked(stop("probe")),
        "a fault follows the stop": linked(fault("web", 1, 2), stop("db", 9), fault("web")),
    },
    "fault": {"a command may last": linked(fault("db", may_last=True))},
    "the end of db": {"a dependency finishes": linked(db(end(0, 0)))},
    None: {"nothing lasting has reached it": linked(fault("db"), stop("other"))},
}


def described(excuse):
    return excuse and ("" if excuse.is_certain else "perhaps ") + excuse.disturbance.what


def cause_of_last_exit(find, run):
    cause = find(run, run.programs["web"], run.programs["web"].exits[-1])
    return cause and cause.what


@cases(EXITS)
def test_what_explains_an_exit(given, expected):
    assert cause_of_last_exit(excuses.explanation_of_exit, given) == expected


@cases(COMMANDS)
def test_which_command_has_ordered_an_exit(given, expected):
    assert cause_of_last_exit(excuses.stopping_command, given) == expected


@cases(OUTAGES)
def test_what_excuses_an_outage(given, expected):
    reach = excuses.reach_of(given, "web")
    assert described(excuses.excuse_for_outage(given, reach, 50, of_program="web")) == expected


@cases(BAD_HEALTH)
def test_what_excuses_bad_health(given, expected):
    assert described(excuses.excuse_for_bad_health(given, excuses.reach_of(given, "web"))) == expected


@pytest.mark.parametrize(
    ("stall", "is_repeated"), [((51, 52), True), ((50, 52), False), ((30, 40), False), ((30, 39), True)]
)
def test_a_crash_soon_after_a_stall_is_no_repetition(stall, is_repeated):
    assert excuses.is_repeated_crash(facts(stalls=[stall]), [end(9), end(50)]) == is_repeated
