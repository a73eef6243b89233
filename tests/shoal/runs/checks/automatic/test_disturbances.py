"""Which programs a fault, step or command touches, and for how long."""

from functools import partial
from typing import get_args

from shoal.node.chaos.kinds import Plane
from shoal.runs.checks.automatic import disturbances
from shoal.runs.checks.automatic.disturbances import ApiRequest
from shoal.runs.faults.record import Fault
from shoal.scenario.schema import model
from shoal.testbed.contacts import Contact
from tests.shoal.runs.checks.automatic.builders import (
    CALLS_DB,
    CALLS_WEB,
    cases,
    db,
    done,
    end,
    facts,
    fault,
    kill,
    program,
    stopped,
    web,
)

PROGRAMS = (
    web(on="node-2", networks={"app"}),
    db(on="node-2", networks={"back"}),
    program("other", on="node-3"),
)
RUN = facts(
    *PROGRAMS,
    CALLS_WEB._replace(uses_routing_mesh=True),
    CALLS_DB,
    Contact("other", "db", 0, is_lookup_only=True),
)
KINDS = {kind.__struct_config__.tag: kind for kind in get_args(model.AnyStep)}


def step(do, **keys):
    return KINDS[do](at=0, **keys)


def on_web(do, **keys):
    return step(do, container="web", **keys)


timed = partial(step, lasts=1)
cut = partial(timed, "partition", planes=[Plane.DATA])


def disturbance_of(given, ended=55):
    return disturbances.disturbance_of_fault(RUN, Fault(0, given, 45, frozenset(), ended))


TARGETS = {
    "web": {
        "a killed container": on_web("kill"),
        "a command": on_web("command", command=["true"]),
        "a damaged file": on_web("damage", file="f"),
        "all links of a container": cut(containers=["web"]),
        "containers on one host": cut(containers=["web", "probe"], on=["node-2"]),
    },
    "db web": {
        "a paused host": timed("pause", node="node-2"),
        "a host's disk": timed("disk", node="node-2"),
        "a host's clock": timed("clock-skew", on=["node-2"]),
        "a link within a host": cut(containers=["web"], to=["db"], planes=[Plane.CONTAINERS]),
    },
    "probe web": {
        "a link, named from the callee": cut(containers=["web"], to=["probe"]),
        "a container's links to a host": cut(containers=["web"], peers=["node-1"]),
        "a host's cable": cut(on=["node-1"], planes=[Plane.CABLE]),
        "a link across two of three groups": cut(groups=[["node-1"], ["node-2"], ["node-4"]]),
        "the links to a host": cut(peers=["node-1"]),
        "one network": cut(networks=["app"]),
    },
    "other": {"a lookup across groups": cut(groups=[["node-1", "node-2"], ["node-3"]])},
    "other probe web": {
        "all links between hosts": cut(),
        "name servers matter to callers only": timed("name-server-silent"),
        "ports matter to callers only": timed("port-dead"),
        "balancers matter to callers only": timed("backends-kept"),
    },
    "": {
        "a member of the store": timed("store-member-lost"),
        "an unused link": cut(on=["node-1"], peers=["node-3"]),
        "a link with one end out of scope": cut(on=["node-1"], peers=["node-1"]),
        "a link that uses no tunnel": cut(containers=["web"], to=["db"]),
    },
}
EFFECTS = {
    ("takes_down", True): {"kill": on_web("kill"), "restart": on_web("restart")},
    ("takes_down", False): {"pause": on_web("pause", lasts=1)},
    ("touches_callees", True): {"a whole container": cut(containers=["web"])},
    ("touches_callees", False): {"some links": cut()},
    ("breaks_connections", True): {
        "a pause of a second": on_web("pause", lasts=1),
        "a short kill": on_web("kill", lasts=0.5),
        "loss": timed("loss", rate=1),
    },
    ("breaks_connections", False): {
        "a short pause": on_web("pause", lasts=0.9),
        **{do: timed(do, delay=1) for do in ("delay", "slow-node")},
        **{do: timed(do, rate=1) for do in ("reorder", "duplicate")},
    },
    ("may_last", True): {"a command": on_web("command", command=["a"])},
    ("may_last", False): {
        "a command with undo": on_web("command", command=["a"], undo=["b"], lasts=1),
        "a command of chaos": on_web("command", command=["a"], optional=True),
    },
}
RELAYS = {
    1: {"a host": step("kill", node="node-3"), "links of hosts": cut()},
    0: {
        "a container": on_web("kill"),
        "links from one": cut(containers=["db"]),
        "links to one": cut(to=["db"]),
    },
}
STOP, DISCONNECT = on_web("stop"), on_web("disconnect", network="app")
run_web = partial(step, "run", name="web", container=None)
STEPS = {
    "web down 10-inf": {
        "stopped, then removed": [STOP, on_web("remove")],
        "stopped, and another container is run": [STOP, run_web(name="other")],
        "another is started": [STOP, step("start", container="db")],
        "a refused run": [on_web("remove"), run_web(fails="no")],
        "connected while stopped": [STOP, on_web("connect", network="app")],
        "scaled down": [step("scale", service="api", replicas=0)],
        "its service is removed": [step("remove-service", service="api")],
        "its host is drained": [step("update-node", node="node-1")],
        "its host is removed": [step("remove-node", node="node-1")],
    },
    "web down 10-12": {
        "started": [STOP, on_web("start")],
        "restarted": [STOP, on_web("restart")],
        "run again": [on_web("remove"), run_web()],
    },
    "web down 10-13": {do: [step(do, service="api")] for do in ("update-service", "rollback")},
    "web touched 10-12": {"connected again": [DISCONNECT, on_web("connect", network="app")]},
    "web touched 10-inf": {
        "connected elsewhere": [DISCONNECT, on_web("connect", network="back")],
        "a refused connect": [DISCONNECT, on_web("connect", network="app", fails="no")],
        "restarted while disconnected": [DISCONNECT, on_web("restart")],
    },
    "": {
        "refused steps": [on_web("remove", fails="no"), on_web("disconnect", network="app", fails="no")],
        "a refused rollback": [step("rollback", service="api", fails="no")],
        "another service or host": [step("rollback", service="store"), step("update-node", node="node-2")],
        "a new service": [step("create-service", name="new", service=None)],
    },
}
TO_WEB = ApiRequest(10, "POST", "web")
REQUESTS = {
    "": {"it stops nothing": (TO_WEB, web(stopped(9), end()))},
    "web touched 10-inf": {"a disconnect": (TO_WEB._replace(suspends="app"), web())},
    "web touched 10-12": {"a pause": (TO_WEB._replace(suspends="pause", undone_at=12), web())},
    "web down 10-13": {
        "it runs again": (TO_WEB, web(stopped(13), up=51)),
        "it has run again": (TO_WEB, web(stopped(13), stopped(60))),
    },
    "web down 10-inf": {
        "a stop": (TO_WEB, web(end(5), stopped(9.97))),
        "a request to the swarm": (ApiRequest(10, "POST"), web(stopped(13), service="api")),
    },
}
SIGNALS = {
    (15,): [
        "kill 1",
        "sh -c pkill web",
        "a; /bin/killall web",
        "a | xargs kill",
        "busybox kill 1",
        "pkill -f a",
    ],
    (9,): ["kill -9 1", "a && kill -s KILL 1", "if a; then kill -SIGKILL 1", "pkill --signal=9 a"],
    (6, 11): ["while a; do kill -ABRT 1\nkill -11 2"],
    (): ["kill -0 1", "kill -HUP 1", "kill -USR1 1", "kill -l", "echo kill 1", "killer 1"],
}
expect = partial(step, "expect", service="web")
EXPECTATIONS = {
    (True,): {"a task's error": expect(task_error="exit"), "a paused update": expect(update="paused")},
    (False,): {
        "no task runs": expect(running=0),
        "a command cannot run": on_web("exec", command=["a"], code=-1),
    },
    (): {
        "a task runs": expect(running=1),
        "an update runs": expect(update="updating"),
        "an update is complete": expect(update="completed"),
        "a command succeeds": on_web("exec", command=["a"]),
        "another step": STOP,
    },
}


def periods(found):
    return ", ".join(
        f"{' '.join(one.targets)} {'down' if one.takes_down else 'touched'} {one.began}-{one.ended}"
        for one in found
    )


@cases(TARGETS)
def test_the_targets_of_a_fault(given, expected):
    found = disturbance_of(given)
    assert (sorted(found.targets), found.began, found.ended) == (expected.split(), 45, 55)
    assert disturbance_of(given, ended=None).is_permanent


@cases(EFFECTS)
def test_the_effect_of_a_fault(given, expected):
    field, value = expected
    assert getattr(disturbance_of(given), field) == value


@cases(RELAYS)
def test_any_host_may_relay_for_the_routing_mesh(given, expected):
    record = Fault(0, given, 45, frozenset())
    relayed = fault("probe", what="kill", touches_callees=False)
    assert list(disturbances.disturbances_of_relays(RUN, record, kill("db"))) == [relayed] * expected
    assert not list(disturbances.disturbances_of_relays(facts(CALLS_WEB), record, kill("db")))


@cases(STEPS)
def test_what_steps_take_away(given, expected):
    run = facts(web(stopped(13), service="api"), db(stopped(13)), program("namesake", service="web"))
    played = [(one, done(at)) for at, one in enumerate(given, 10)]
    assert periods(disturbances.disturbances_of_steps(run, played)) == expected


@cases(
    {
        True: {"no other network is shared": {"app"}, "the peer's networks are unknown": set()},
        False: {"another network is shared": {"app", "back"}},
    }
)
def test_a_disconnect_is_permanent_only_if_it_loses_a_peer(given, expected):
    for contact in (CALLS_DB, Contact("db", "web", 0)):
        run = facts(
            web(networks={"app", "back"}),
            db(networks=given),
            program("probe", networks={"back"}),
            CALLS_WEB,
            contact,
        )
        found = disturbances.disturbances_of_steps(run, [(DISCONNECT, done()), (STOP, done())])
        assert [one.is_permanent for one in found] == [expected, True]


@cases(REQUESTS)
def test_what_a_script_takes_away(given, expected):
    request, subject = given
    assert periods(disturbances.disturbances_of_request(facts(subject, db(stopped(13))), request)) == expected


@cases({signals: {line: line for line in lines} for signals, lines in SIGNALS.items()})
def test_the_signals_of_a_command(given, expected):
    found = disturbances.disturbance_of_command(RUN, on_web("exec", command=given.split(" ")), 1, 2)
    assert (found.signals, periods([found])) == (set(expected), "web touched 1-2")


@cases(EXPECTATIONS)
def test_whether_a_step_expects_an_error(given, expected):
    assert list(disturbances.ends_expected_by([(given, done())])) == [
        ("web", 11, '"step"', covers_error) for covers_error in expected
    ]
