"""What the checks know about a program, given its containers and its successes."""

from shoal.docker.deployment.commands import TrackedContainer
from shoal.runs.checks.automatic.programs import (
    Successes,
    contacts_between_programs,
    programs_of_run,
    servers_of,
)
from shoal.scenario.schema import model
from shoal.testbed.contacts import Contact
from shoal.testbed.transcript import ContainerOutput, MainProcessSummary
from tests.shoal.runs.checks.automatic.builders import cases, end, facts, web


def process(name="web", service="", failed_start="", **fields):
    return MainProcessSummary(name, service, failed_start, **fields)


def programs(*processes, placed=None, successes=(), **keys):
    return programs_of_run(
        model.Scenario(title="t", **keys), ContainerOutput(programs=processes), placed or {}, successes
    )


def used(**keys):
    return programs(process(), **keys)["web"]


def placed(service="", successes=(), timeline=(), **keys):
    tracked = TrackedContainer(
        "node-1", model.ScenarioContainer(on="node-1", **keys), ["app"], service=service
    )
    return used(placed={"web": tracked}, successes=successes, timeline=timeline)


IN_WEB = {"containers": ["web"], "command": ["true"]}
HEALTHY = programs(process(was_healthy=True), process())["web"]
TRAFFIC, ONE_FETCH = Successes("probe", "web", [5]), Successes("probe", "web", [3], is_regular=False)
FIELDS = {
    ("is_server", True): {
        "it was healthy": HEALTHY,
        "it publishes a port": placed(publish=["80:80"]),
        "it always restarts": placed(restart="always"),
        "it restarts unless stopped": placed(restart="unless-stopped"),
        "a command runs in it": placed(timeline=[model.ExecStep(at=0, container="web", command=["a"])]),
        "it gets traffic": used(traffic=[model.ScenarioTraffic(source="probe", to="http://web:81/a")]),
        "it sends traffic": used(traffic=[model.ScenarioTraffic(source="web", to="db")]),
        "it is watched": used(watch={"n": model.ScenarioWatch(**IN_WEB)}),
        "it is set up": used(setup=[model.ScenarioSetup(**IN_WEB)]),
        "it has answered": used(successes=[ONE_FETCH]),
    },
    ("is_server", False): {
        "it is retried": placed(restart="on-failure"),
        "it is only stopped": used(timeline=[model.StopStep(at=0, container="web")]),
        "a workload runs elsewhere": used(traffic=[model.ScenarioTraffic(source="db", model="set")]),
    },
    ("is_probed", True): {"by a health check": HEALTHY, "by traffic": used(successes=[TRAFFIC, ONE_FETCH])},
    ("is_probed", False): {"one request is no probe": used(successes=[ONE_FETCH])},
    ("was_healthy", True): {"an earlier container was healthy": HEALTHY},
    ("is_helper", True): {"built-in tools": placed()},
    ("is_helper", False): {"the user's program": placed(image="python"), "a compose service": placed("shop")},
    ("is_in_project", True): {"in a project": placed("shop")},
    ("is_in_project", False): {"in no project": placed()},
    ("restart", "on-failure"): {"its policy": placed(restart="on-failure")},
    ("networks", frozenset({"app"})): {"its networks": placed()},
    ("networks", frozenset()): {"a project's networks are unknown": placed("shop")},
    ("aliases", frozenset({"web", "shop", "www"})): {"its names": placed("shop", aliases=["www"])},
    ("aborted", "limit"): {"the last abort": programs(process(), process(aborted="limit"))["web"]},
    ("failed_start", "no"): {"the last start": programs(process(), process(failed_start="no"))["web"]},
}
WORK = {
    True: {"a request": web(end(), worked_at=[10]), "health": web(end(since=10, was_healthy=True))},
    False: {
        "requests at other times": web(end(), worked_at=[9, 50]),
        "older health": web(end(since=9, was_healthy=True)),
    },
}
TARGETS = {
    "db": {target: target for target in ("Store", "http://10.0.0.1/a", "[fd00::1]:81", "[fd00::1]", "other")},
    "web": {"a name that only another has called": "web:8000/a"},
    "": {"another port": "10.0.0.1:81"},
}


@cases(FIELDS)
def test_a_property(given, expected):
    field, value = expected
    assert getattr(given, field) == value


@cases(WORK)
def test_whether_it_has_worked_between_a_time_and_its_exit(given, expected):
    assert given.has_worked(10, given.exits[0]) == expected


@cases(TARGETS)
def test_the_server_behind_a_target(given, expected):
    contacts = [
        Contact("probe", "db", 0, called_as={"store", "10.0.0.1:80", "fd00::1", "other"}),
        Contact("other", "db", 0, called_as={"web"}),
    ]
    assert servers_of(facts().programs, contacts, "probe", given) == set(expected.split())


def test_the_tasks_of_a_slot_are_one_program():
    (slot,) = programs(
        process("api.1.a", "api", node="n1", exits=[end(9)], container_id="id", is_running=True),
        process("api.1.b", "api", node="n2", is_running=True, running_since=0, last_lines=("up",)),
        process("api.1.c", "api", node="n2", exits=[end(5)]),
    ).values()
    assert (slot.name, slot.name_in_keys, slot.is_running, slot.last_lines) == ("api.1", "api", True, ("up",))
    assert (slot.exits, slot.nodes) == ((end(5), end(9)), {"n1", "n2"})
    assert slot.aliases == {"api", "api.1", "api.1.a", "api.1.b", "api.1.c", "id"}


def test_a_replica_gets_no_credit_for_answers_after_its_first_exit():
    first, second = process("web.1.a", "web", exits=[end(5), end(9)]), process("web.2.a", "web")
    for replicas, expected in [
        ([first], [([3, 5], True)]),
        ([first, second], [([3], False), ([3, 5], False)]),
    ]:
        found = programs(*replicas, successes=[TRAFFIC, ONE_FETCH]).values()
        assert [(one.worked_at, one.is_probed) for one in found] == expected


@cases(
    {
        0: {"it has finished": process("job", exits=[end(code=0)])},
        2: {
            "it runs": process("job", is_running=True),
            "it has failed": process("job", exits=[end(code=0), end()]),
            "it was stopped": process("job", exits=[end(code=0, is_stopped=True)]),
        },
    }
)
def test_sharing_a_volume_with_a_job_counts_until_it_has_finished(given, expected):
    contacts = [Contact(*pair, 0, is_sharing_only=True) for pair in (("web", "job"), ("job", "web"))]
    output = ContainerOutput(
        programs=(process(is_running=True), process("backup", exits=[end(code=0)]), given), contacts=contacts
    )
    assert len(contacts_between_programs(output)) == expected


def test_contacts_join_different_known_programs():
    pairs = [("web", "a.1.x"), ("a.1.y", "web"), ("a.1.x", "a.1.y"), ("web", "gone"), ("gone", "web")]
    output = ContainerOutput(
        programs=(process(), process("a.1.x", "a"), process("a.1.y", "a")),
        contacts=[Contact(*pair, 0) for pair in pairs],
    )
    assert contacts_between_programs(output) == [Contact("web", "a.1", 0), Contact("a.1", "web", 0)]
