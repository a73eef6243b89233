"""What the ready client of an HTTP store sends, and what it makes of each answer."""

import asyncio
import http.client
import json
import os
import socket
import threading
import time
from types import SimpleNamespace

import pytest

from shoal.databases.credentials import Login
from shoal.docker.deployment.stores import WorkloadStore
from shoal.runs.deployment import deployment_only_scenario
from shoal.runs.ready_clients import http_preparation
from shoal.runs.ready_clients.client import ReadyClient
from shoal.runs.ready_clients.preparation import prepare_store
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.workload_models.base import Request
from shoal.testbed.interface import StepFailed

HEAD = "title: t\ncontainers: {n1: {image: python, on: node-1}}\nlasts: 1s\n"
WRITE, READ = Request("write", 7, 1), Request("read", key=1)
USUAL = {
    "from": "n1",
    "system": "http",
    "model": "causal",
    "port": 8090,
    "write": {"put": "/kvs/{key}", "json": {"value": "{value}"}, "failed": [400]},
    "read": {"get": "/kvs/{key}", "value": "$.value"},
}
PLAIN = {"write": {"post": "/set?k={key}", "body": "{value}"}, "read": {"get": "/get?k={key}"}}


def scenario(**keys):
    entry = {key: value for key, value in (USUAL | keys).items() if value is not None}
    return parse(f"{HEAD}traffic: [{json.dumps(entry)}]")


def reply(status, body="", *headers):
    text = body if isinstance(body, str) else json.dumps(body)
    return "\r\n".join([f"HTTP/1.1 {status} X", f"Content-Length: {len(text)}", *headers, "", text])


class Servers:
    """Stands in for the testbed and Docker. Connections get the ``replies`` in turn. The last stays."""

    def __init__(self, *replies, **keys):
        (self.spec,) = scenario(**keys).traffic
        self.replies, self.requests = list(replies), []
        self.containers = {"n1": SimpleNamespace(node="node-1")}
        self.now = time.monotonic

    async def sleep_until(self, _moment):
        await asyncio.sleep(0)

    def connect_tunnel(self, _node, _container, tunnel, host, port):
        text = self.replies.pop(0) if self.replies[1:] else self.replies[0]
        if text is None:
            raise ConnectionError("connection refused")
        near, far = socket.socketpair()
        with near:
            os.dup2(near.fileno(), tunnel.fileno(), inheritable=False)
        threading.Thread(target=self._serve, args=(far, f"{host}:{port}", text), daemon=True).start()

    def _serve(self, far, server, text):
        with far, far.makefile("rb") as file:
            line, headers = file.readline().decode().rpartition(" ")[0], http.client.parse_headers(file)
            body = file.read(int(headers.get("Content-Length", 0))).decode()
            self.requests.append(SimpleNamespace(server=server, line=line, headers=headers, body=body))
            if text == "silence":
                file.read()
            else:
                far.sendall(text.encode())

    def perform(self, *requests, timeout_s=60, last_is_final=False):
        """Return the result of the last request."""
        store = WorkloadStore(self.spec.for_deployment(), "s", {"n1": Login()})
        store.sent[1, 7] = 1
        self.client = ReadyClient(store, "n1", self, self, pytest.fail)

        async def perform_all():
            for number, request in enumerate(requests, 1):
                is_final = last_is_final and number == len(requests)
                result = await self.client.perform(request, timeout_s, None, may_lag=is_final)
            self.client.close()
            return result

        return asyncio.run(perform_all())


@pytest.mark.parametrize(
    ("text", "outcome"),
    [
        (reply(201), "ok"),
        (reply(400), "failed"),
        (None, "failed"),
        (reply(503), "unknown"),
        (reply(302, "", "Location: /elsewhere"), "unknown"),
        (reply(307, "", "Location: /again"), "failed"),
        (reply(307, "", "Location: https://n2/"), "failed"),
        (reply(200, {"t": 1})[:-2], "unknown"),
        ("HTTP/1.0 200 OK\r\n\r\n", "unknown"),
        ("", "unknown"),
        ("no HTTP\r\n", "unknown"),
    ],
)
def test_the_outcome_of_a_write(text, outcome):
    assert Servers(text, carry="t").perform(WRITE).outcome.value == outcome


@pytest.mark.parametrize(
    ("keys", "text", "outcome", "value"),
    [
        ({}, reply(200, {"value": "7"}), "ok", 7),
        ({}, reply(200, {"value": 7}), "ok", 7),
        ({}, reply(404), "ok", None),
        ({}, reply(503), "failed", None),
        ({}, 'HTTP/1.0 200 OK\r\n\r\n{"val', "unknown", None),
        ({"value": "$.items[1].v"}, reply(200, {"items": [0, {"v": "7"}]}), "ok", 7),
        ({"value": None}, reply(200, "7\n"), "ok", 7),
        ({"value": None}, "HTTP/1.0 200 OK\r\n\r\n", "unknown", None),
        ({"absent": 200}, reply(200, {"value": None}), "ok", None),
        ({"absent": 200}, reply(200, {"value": "7"}), "ok", 7),
        ({"absent": "no such key"}, reply(400, "no such key"), "ok", None),
        ({"failed": "try later"}, reply(200, "try later"), "failed", None),
    ],
)
def test_the_outcome_of_a_read(keys, text, outcome, value):
    servers = Servers(text, read=USUAL["read"] | keys)
    result = servers.perform(READ)
    assert (result.outcome.value, result.value, servers.client.wrong_values) == (outcome, value, [])


@pytest.mark.parametrize(
    ("body", "shown", "lacks"),
    [
        ({"val": "7"}, """'HTTP 200: {"val": "7"}'""", "$.value"),
        ("<html>", "'HTTP 200: <html>'", "$.value"),
        ({"value": None}, "null", ""),
        ({"value": ["7"]}, '["7"]', ""),
        ({"value": True}, "true", ""),
        ({"value": "8"}, "8", ""),
    ],
)
def test_a_success_without_a_written_value_is_the_mistake_of_the_store(body, shown, lacks):
    (servers := Servers(reply(200, body))).perform(READ)
    assert [(wrong.shown, wrong.lacks) for wrong in servers.client.wrong_values] == [(shown, lacks)]


def test_a_read_that_blocks_ends_at_its_timeout():
    assert Servers("silence").perform(READ, timeout_s=0.05).said == "no answer within 0.05 s"


def test_a_token_goes_from_each_success_to_the_next_request_but_not_to_a_final_read():
    replies = reply(201, {"t": {"n1": 1}}), reply(404, {"t": None}), reply(200, {"value": "7"})
    servers = Servers(*replies, carry={"field": "t", "first": {}})
    servers.perform(WRITE, READ, READ, READ, READ, last_is_final=True)
    bodies = [json.loads(request.body) for request in servers.requests]
    assert bodies == [{"value": "7", "t": {}}, *[{"t": {"n1": 1}}] * 3, {"t": {}}]
    assert {request.headers["Content-Type"] for request in servers.requests} == {"application/json"}


def test_a_token_in_a_header_and_a_value_as_the_body():
    servers = Servers(reply(200, "7", "x-token: a,1"), carry={"header": "X-Token"}, **PLAIN)
    servers.perform(WRITE, READ)
    assert [(request.line, request.headers["X-Token"], request.body) for request in servers.requests] == [
        ("POST /set?k=sk1", None, "7"),
        ("GET /get?k=sk1", "a,1", ""),
    ]


def test_a_write_follows_a_redirect_and_names_the_server_that_answered():
    servers = Servers(reply(307, "", "Location: http://n2:81/data/sk1"), reply(200))
    result = servers.perform(WRITE)
    assert servers.client.server_of(result) == "n2 (through n1)"
    assert [(request.server, request.line, request.body) for request in servers.requests] == [
        (":8090", "PUT /kvs/sk1", '{"value": "7"}'),
        ("n2:81", "PUT /data/sk1", '{"value": "7"}'),
    ]


async def test_each_workload_waits_for_the_store_and_gets_keys_of_its_own(monkeypatch):
    monkeypatch.setattr(http_preparation, "FIRST_WRITE_S", 0.01)
    servers = Servers(None, reply(503), reply(404))
    first, second = [await prepare_store(servers.spec, servers, servers, ()) for _ in range(2)]
    assert first.name != second.name


async def test_a_store_that_never_answers_is_named():
    servers = Servers(None)
    with pytest.raises(StepFailed, match=r'not ready .*in n1, port 8090, "connection refused"'):
        await prepare_store(servers.spec, servers, servers, (), within_s=0.01)


def test_a_guest_and_a_saved_scenario_get_the_whole_description():
    read = scenario(carry={"field": "t", "first": {}})
    assert parse(scenario_to_yaml(read)) == read
    assert parse(scenario_to_yaml(deployment_only_scenario(read))).traffic == (
        read.traffic[0].for_deployment(),
    )


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"port": None}, '"port" is missing'),
        ({"model": "set"}, "choose from register, causal"),
        ({"read": None}, '"read" is missing here: describe its request'),
        ({"read": ["curl"]}, "runs no command"),
        ({"read": {"get": "/{key}", "absnet": 404}}, 'did you mean "absent"'),
        ({"read": {"get": "/{key}", "put": "/{key}"}}, "exactly one of get, put"),
        ({"read": {"get": ":8090/{key}"}}, "without spaces, host or port"),
        ({"read": {"get": "/x"}}, 'read needs "{key}"'),
        ({"read": {"get": "/{key}/{value}"}}, "read has no {value}"),
        ({"read": {"get": "/{key}", "value": "value"}}, r"such as \$\.value"),
        ({"read": {"get": "/{key}", "absent": "404"}}, "as a number"),
        ({"read": {"get": "/{key}", "absent": 404, "failed": [404]}}, "one meaning"),
        ({"write": {"put": "/{key}"}}, 'write needs "{value}"'),
        ({"write": {"put": "/{key}/{value}", "absent": 404}}, "answer to a read"),
        ({"carry": "t", **PLAIN}, "must be a JSON object"),
        ({"carry": {"heder": "X"}}, 'did you mean "header"'),
        ({"carry": {"header": "X", "field": "t"}}, "either the JSON field or the header"),
        ({"add": ["x"]}, "only the requests write and read"),
        ({"system": None, "port": None}, 'add "system: http"'),
    ],
)
def test_a_wrong_description_is_refused_with_advice(keys, message):
    with pytest.raises(ScenarioError, match=message):
        scenario(**keys)
