"""The log of calls and the faults of calls, with real programs on two hosts."""

import asyncio
import socket

import pytest

from shoal.cluster.calls.call_log import CallLog
from shoal.cluster.calls.follower import CallFollower
from shoal.docker.deployment.set_up import set_up
from shoal.docker.deployment.tracker import DockerClient
from shoal.engines.live.play import temporary_cluster
from shoal.engines.live.testbed import LiveTestbed
from shoal.scenario.files.load import parse
from shoal.scenario.schema.call_fault_steps import AnswerStep, HoldReplyStep, LoseReplyStep, LoseRequestStep
from shoal.scenario.schema.injections import fault_injection_requests
from tests.support.session import need_command

PROGRAM = """
import http.client, http.server, socketserver, sys, time
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(b"HTTP/1.1 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%b" % (len(body), body))
if sys.argv[1] == "serve":
    socketserver.ThreadingTCPServer(("", 80), Handler).serve_forever()
while True:
    try:
        peer = http.client.HTTPConnection("api", timeout=float(sys.argv[3]))
        peer.request("POST", sys.argv[1], bytes(int(sys.argv[2])))
        reply = peer.getresponse()
        print(reply.status, len(reply.read()))
    except OSError as error:
        print(type(error).__name__)
        if sys.argv[1] == "/start":
            time.sleep(0.2)
            continue
    time.sleep(9999) if sys.argv[1] == "/start" else sys.exit()
"""
SCENARIO = """
title: calls
nodes: 2
networks: {net: {driver: overlay}}
containers:
  api: {on: node-1, network: net, image: python, files: APP, command: [python, /app/p.py, serve],
        publish: ["PORT:80"]}
  web: {on: node-2, network: net, image: python, files: APP, command: [python, /app/p.py, /start, "1", "5"],
        restart: always}
"""


async def until(condition) -> None:
    async with asyncio.timeout(60):
        while not condition():
            await asyncio.sleep(0.02)


async def check_calls(testbed: LiveTestbed, log: CallLog, port: int) -> None:
    def outcomes(path: str) -> list[tuple[str, str, str]]:
        return [(call.caller, call.outcome, call.fault) for call in log.calls_between(0) if path in call.kind]

    async def post(path: str, size: int = 5, timeout_s: int = 60) -> str:
        command = ("python", "/app/p.py", path, str(size), str(timeout_s))
        return (await testbed.exec_in_container("node-2", "web", command)).text.strip()

    async def inject(row, name: str, container: str = "web", **keys) -> None:
        step = row(at=0, lasts=300, id=name, request=f"POST /{name}", containers=(container,), **keys)
        homes = {"api": ["node-1"], "web": ["node-2"]}
        for node, request in fault_injection_requests(step, testbed.node_names(), homes):
            await testbed.inject_fault(node, request)

    await until(lambda: outcomes("/start") == [("web", "ok", "")])
    await inject(LoseReplyStep, "reply", times=1, to=("api",))
    await inject(LoseRequestStep, "silent", silent=True)
    await inject(AnswerStep, "answer", status=503)
    await inject(HoldReplyStep, "hold")
    await inject(AnswerStep, "outer", "api", status=429, outside=True)
    assert [await post("/reply"), await post("/reply", 3_000_000)] == ["ConnectionResetError", "200 3000000"]
    assert await post("/answer", 3_000_000) == "503 0"
    assert await post("/silent", timeout_s=1) == await post("/hold", timeout_s=1) == "TimeoutError"
    held = asyncio.ensure_future(post("/hold", 3_000_000))
    await until(lambda: outcomes("/hold") == [("web", "abandoned", "hold"), ("web", "pending", "hold")])
    await asyncio.sleep(1)
    assert not held.done()
    await testbed.end_faults(("hold",))
    assert await held == "200 3000000"
    assert outcomes("/reply") == [("web", "broken", "reply"), ("web", "ok", "")]
    assert outcomes("/silent") == [("web", "abandoned", "silent")]

    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(b"POST /outer HTTP/1.1\r\nContent-Length: 0\r\n\r\n")
    assert (await reader.read()).startswith(b"HTTP/1.1 429 ")
    writer.close()
    await until(lambda: [caller for caller, _, _ in outcomes("/outer")] == ["tests"])

    await testbed.kill_node("node-2")
    await until(lambda: all(connection.closed for connection in log.connections()))
    await testbed.start("node-2")
    await until(lambda: outcomes("/start") == [("web", "ok", "")] * 2)
    await inject(HoldReplyStep, "dead", "api", outside=True)
    _, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(b"POST /dead HTTP/1.1\r\nContent-Length: 0\r\n\r\n")
    await until(lambda: outcomes("/dead"))
    await testbed.request("node-1", "POST", "/containers/api/kill")
    await until(lambda: outcomes("/dead") == [("tests", "broken", "dead")])
    writer.close()
    assert log.is_complete_since(0)
    assert not testbed.collect_new_node_crashes().undecided
    assert not testbed.gaps()


@pytest.mark.long
def test_calls_are_logged_and_hit_also_after_a_host_has_restarted(namespaces, tmp_path, monkeypatch) -> None:
    need_command("crun", "crun")
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path / "home"))
    (tmp_path / "app").mkdir()
    (tmp_path / "app/p.py").write_text(PROGRAM)
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    scenario = parse(SCENARIO.replace("APP", str(tmp_path / "app")).replace("PORT", str(port)))

    async def play(cluster: str) -> None:
        log = CallLog({"web": "web", "api": "api"}, "tests")
        async with LiveTestbed(cluster, observes=False, keeps=True) as testbed:
            follower = CallFollower(testbed, log)
            await follower.start()
            try:
                await set_up(scenario, testbed, DockerClient(testbed))
                await check_calls(testbed, log, port)
            finally:
                await follower.close()

    with temporary_cluster(scenario, lambda _: None) as cluster:
        asyncio.run(play(cluster))
