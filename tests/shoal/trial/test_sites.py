"""Which places of an application Shoal finds in its calls, and which experiments each of them gets."""

from collections import Counter
from pathlib import Path

import pytest

from shoal.cluster.calls.entries import Connection, Link
from shoal.docker.compose.names import NAME
from shoal.docker.compose.project import DeployableComposeProject
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.graph import call_graph_edges, calls_at_start
from shoal.trial.evidence.jobs import Mark, messages_of
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.choice import plan_experiments
from shoal.trial.plan.layout import published_ports, scenario_for_compose_project, services_by_container
from shoal.trial.result import TESTS, CallGraphEdge
from tests.shoal.trial.logs import call, run_of

POST = call(">web", "POST /notes", 0, 50)


def unread(link, began, ended, result="200", **fields):
    made = call(link, "UNREAD", began, ended, result, **fields)
    made.kind, made.connection.protocol = "", CallProtocol.TLS
    return made


def spoken(protocol, *calls):
    for made in calls:
        made.connection.protocol = protocol
    return calls


def inner_sites(*runs):
    return [
        site for site in UsualCalls([run_of(*calls) for calls in runs]).sites if site.link.caller != TESTS
    ]


def planned(*calls, services=None, options=None, is_kept_open=False, earlier=(), **known):
    """Return the names of the experiments and the gaps for an application that makes these calls."""
    usual = UsualCalls([run_of(*calls, *earlier), run_of(*calls)])
    links = {
        CallGraphEdge(
            caller=made.caller,
            callee=made.callee,
            ports=(1,),
            protocols=(made.connection.protocol,),
            is_kept_open=is_kept_open,
        )
        for made in calls
    }
    names = {name for made in calls for name in (made.caller, made.callee)} - {TESTS}
    written = {
        name: {"image": "alpine", "networks": {"default": None}} | (services or {}).get(name, {})
        for name in names
    }
    model = {"name": "notes", "services": written, "networks": {"default": {"name": "notes_default"}}}
    project = DeployableComposeProject.from_compose_model(
        model, scenario_for_compose_project(model, [Path("c.yaml")], 2)
    )
    baseline = FaultFreeBaseline(
        tests={}, usual=usual, took_s=1, links=(*links, *known.pop("links", ())), **known
    )
    plan = plan_experiments(project, baseline, TryCommandOptions(**options or {}))
    return [experiment.name for experiment in plan.experiments], [gap.what for gap in plan.not_tested]


def faults_of(target, *calls, **keys):
    return [name.partition(": ")[2] for name in planned(*calls, **keys)[0] if name.startswith(f"{target}: ")]


def test_a_heartbeat_in_one_run_shifts_no_unread_call_and_is_no_site():
    quiet = POST, unread("web>db", 1, 2)
    assert [site.skip for site in inner_sites(quiet, (unread("web>db", -2, -1.9), *quiet))] == [0]


def test_a_background_call_that_meets_a_request_by_chance_is_not_awaited():
    runs = [(POST, call("web>db", "SET", at, at + 0.1), call("web>db", "SET", 70, 70.1)) for at in (60, 1)]
    assert [site.is_awaited for site in inner_sites(*runs)] == [False]


@pytest.mark.parametrize(
    ("made", "traits"),
    [
        (unread("web>db", 1, 2), {"is_write", "is_awaited", "serves_write"}),
        (unread("web>db", 50.05, None, "pending"), {"is_write", "is_one_way", "serves_write"}),
        (unread("web>db", 49, 51), {"is_write", "is_one_way", "serves_write"}),
        (unread("web>db", 55, None, "pending"), {"is_blocking"}),
        (unread("web>db", 61, 62), {"is_awaited"}),
        (unread("worker>db", 5, 5.1), {"is_write"}),
        (unread("worker>db", 99.9, 100.2), set()),
        (call("worker>api", "GET /next", 5, 7), {"is_blocking"}),
        (call("web>db", "RPUSH", 49.9, 50.1), {"is_write"}),
    ],
)
def test_a_call_is_told_by_the_request_around_it(made, traits):
    (site,) = inner_sites((POST, call(">web", "GET /notes", 60, 70), made))
    names = "is_write", "is_awaited", "is_one_way", "is_blocking", "serves_write"
    assert {name for name in names if getattr(site, name)} == traits


def test_each_turn_of_a_short_loop_is_a_site_and_only_a_known_write_of_the_same_request_comes_before():
    loop = [call("web>db", "RPUSH", at, at + 0.1) for at in range(2, 7)]
    other = call(">web", "POST /likes", 60, 70), call("web>db", "RPUSH", 61, 62)
    (method,) = spoken(CallProtocol.GRPC, call("web>api", "POST /a.B/Get", 1, 1.1))
    assert [
        (site.label, site.follows_write, site.per_request)
        for site in inner_sites((POST, method, *loop, *other))
    ][1:] == [
        ("RPUSH", False, 5),
        ("2nd RPUSH", True, 5),
        *((f"{turn} RPUSH", True, 5) for turn in ("3rd", "4th", "5th")),
        ("6th RPUSH", False, 1),
    ]


def test_each_protocol_gets_the_faults_that_it_allows():
    def faults(protocol, *kinds):
        calls = spoken(protocol, *(call("web>db", kind, at, at + 0.5) for at, kind in enumerate(kinds, 1)))
        return set(faults_of("web -> db", POST, *calls, is_kept_open=True)) - common

    common = {"leave a new connection unanswered", "drop idle connections"}
    of_write = {"lose reply to POST /a", "hold reply to POST /a", "lose each POST /a"}
    assert faults(CallProtocol.GRPC, "POST /a") == of_write
    assert faults(CallProtocol.HTTP1, "POST /a", "GET /b") == of_write | {
        "answer 503 to POST /a",
        "answer 503 to GET /b",
        "hold reply to GET /b",
        "cut off reply to GET /b",
        "reply after the timeout",
    }
    assert faults(CallProtocol.POSTGRESQL, "SELECT a", "SELECT b", "DELETE a") == {
        "hold reply to SELECT a",
        "lose each SELECT a",
        "lose each SELECT b",
        "reply after the timeout",
        "lose reply to DELETE a",
        "hold reply to DELETE a",
        "lose each DELETE a",
    }


def test_each_unread_call_of_a_request_gets_its_faults():
    names, _ = planned(POST, *(unread("web>db", at, at + 0.5) for at in range(1, 12)))
    assert sum("lose reply to" in name for name in names) == 11


def test_no_limit_leaves_a_call_of_a_link_without_its_faults():
    kinds = [f"GET /{first}{second}" for first in "xyz" for second in "stuvwx"]
    names, gaps = planned(POST, *(call("web>db", kind, at, at + 0.5) for at, kind in enumerate(kinds, 1)))
    assert [sum(fault in name for name in names) for fault in ("answer 503", "hold reply")] == [18, 18]
    assert gaps == []


def test_the_calls_of_the_tests_get_faults_only_where_an_application_in_them_calls_a_server():
    assert faults_of("(tests) -> web", POST, call("web>db", "SET", 1, 2)) == []
    assert (
        faults_of("(tests) -> web", POST, call(">web", "GET /", 60, 60.1), call(">web", "POST /a", 70, 70.1))[
            0
        ]
        == "lose reply to POST /a"
    )
    assert faults_of("(tests) -> db", call(">db", "GET", 1, 1.1)) == ["hold reply to GET", "lose each GET"]


def test_a_server_gets_the_faults_that_its_callers_can_notice():
    calls = POST, call("web>db", "SET", 1, 2)
    plain = ["kill", "new address", "away while callers start"]
    assert faults_of("db", *calls) == plain
    assert set(faults_of("db", *calls, is_kept_open=True)) == {
        *plain,
        "restart while nobody calls",
        "repeated restart",
        "long outage",
        "lose host",
    }
    assert "long outage" in faults_of("db", *calls, connects_after_s={Link("web", "db"): 1})
    assert "kill one replica" in faults_of("db", *calls, services={"db": {"deploy": {"replicas": 2}}})
    assert faults_of("db", *calls, jobs={"db"}) == []


@pytest.mark.parametrize(
    ("keys", "gap", "absent"),
    [
        (
            {"services": {"db": {"networks": {"default": {"ipv4_address": "10.0.0.9"}}}}},
            "a new address of db",
            "db: new address",
        ),
        ({"services_with_tests": {"web"}}, "a stop of web during a request", "web: stop during a request"),
        ({"unreached": {"db"}}, "whether db works", "db: restart while nobody calls"),
        (
            {"earlier": [call("web>db", "RPUSH", 3, 4)]},
            "RPUSH from web to db",
            "web -> db: lose reply to RPUSH",
        ),
        (
            {"links": [CallGraphEdge(caller="db", callee="web", is_used=False)]},
            "the calls from db to web",
            "db -> web: slow",
        ),
    ],
)
def test_what_cannot_be_tried_is_named(keys, gap, absent):
    names, gaps = planned(POST, call("web>db", "SET", 1, 2), **keys)
    assert (gaps, absent in names) == ([gap], False)


def test_a_worker_is_killed_after_the_writes_of_its_jobs_and_not_after_its_routine():
    poll = call("worker>db", "BLPOP", 1, 1.1, is_write=True, is_blocking=True)
    beat, result = call("worker>db", "SET", 2, 2.1), call("worker>db", "RPUSH", 3, 3.1)
    known = {
        "idle": {"worker": messages_of("worker", [beat], 0, 9)},
        "marks": {"worker": Counter([Mark("db", "BLPOP", True, 9)])},
    }
    names, gaps = planned(poll, beat, result, workers=("worker",), **known)
    assert [name for name in names if "after" in name or "BLPOP" in name or "unanswered" in name] == [
        "worker -> db: lose each BLPOP",
        "worker -> db: kill the worker after RPUSH",
    ]
    assert gaps == ["a lost or held reply to BLPOP from worker to db"]
    names, gaps = planned(poll, options={"fail_on": "hangs"})
    assert "worker -> db: leave a new connection unanswered" in names
    assert "whether worker can lose a job" in gaps


def test_the_graph_tells_pools_and_links_of_the_start_apart():
    def flow(callee, **fields):
        return Connection(caller="web", callee=callee, **fields)

    flows = (
        flow("a", used=5, closed=6),
        flow("b", used=5),
        flow("c", opened=-9, used=-8, closed=-7),
        flow("d"),
        flow("", used=5),
    )
    edges = call_graph_edges(flows, UsualCalls([run_of()]))
    assert [(edge.callee, edge.is_used, edge.is_kept_open) for edge in edges] == [
        ("a", True, False),
        ("b", True, True),
        ("c", False, False),
    ]


def test_a_caller_connects_at_its_start_unless_a_request_or_a_job_makes_it():
    of_jobs = call("worker>mail", "POST /", 2, 3), call("worker>mail", "POST /", 4, 5)
    calls = [call("web>db", "GET", -2, -1), POST, call("web>api", "GET /", 1, 2), *of_jobs]
    assert Link("web", "api") in calls_at_start(calls, [])  # it may only have met the first request
    calls[2].connection.closed = 2
    assert set(calls_at_start(calls, [Link("worker", "mail")])) == {("web", "db"), (TESTS, "web")}


def test_services_get_hosts_of_their_own_and_keep_their_addresses_as_on_a_bridge():
    ports = [
        {"target": 80, "published": "8080"},
        {"target": 53, "published": "53", "protocol": "udp"},
        {"target": 9},
    ]
    services = {"db": {"networks": {"default": None}}, "web": {"ports": ports, "networks": {"default": None}}}
    model = {"name": "notes", "services": services, "networks": {"default": {"name": "notes_default"}}}
    scenario = scenario_for_compose_project(model, [Path("a.yaml"), Path("b.yaml")])
    assert (scenario.place, scenario.compose) == ({"db": "node-2", "web": "node-3"}, ("a.yaml", "b.yaml"))
    assert [[*network.ipam_options.values()] for network in scenario.networks.values()] == [["false"]]
    project = DeployableComposeProject.from_compose_model(model, scenario)
    assert list(published_ports(project)) == [("web", 80, 8080), ("web", 9, 0)]
    assert services_by_container(project) == {
        "client": TESTS,
        "db": "db",
        "web": "web",
        f"{NAME}-db-1": "db",
        f"{NAME}-web-1": "web",
    }


@pytest.mark.parametrize(
    ("kind", "size", "reply_size", "is_alike"),
    [
        ("EVALSHA", 352, 178, True),
        ("EVAL", 8731, 178, True),
        ("EVALSHA", 352, 4, False),
        ("EVALSHA", 574, 178, False),
    ],
)
def test_a_script_that_claims_a_job_is_told_from_an_empty_claim_and_from_other_scripts(
    kind, size, reply_size, is_alike
):
    claim = CallSite(
        link=Link("worker", "db"),
        protocol=CallProtocol.REDIS,
        kind="EVALSHA",
        per_request=3,
        size=352,
        reply_size=178,
    )
    assert claim.has_made(call("worker>db", kind, 1, 2, request_size=size, reply_size=reply_size)) == is_alike
