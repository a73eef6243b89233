"""A trace has what its command has caused, and nothing of another user's, on virtual time."""

import asyncio
import json
from contextlib import asynccontextmanager

import msgspec
import pytest

from shoal.cluster.tracing import lines, story
from shoal.cluster.tracing.collector import Round
from shoal.cluster.tracing.entries import list_entries
from shoal.cluster.tracing.story import Story
from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.node.api.http import Request
from shoal.node.model import causes, steps


class User:
    """Sends requests with a mark, or without one."""

    def __init__(self, world, mark=""):
        self.world, self.mark = world, mark

    async def ask(self, host, method, path, body=None):
        headers = {"content-type": "application/json", steps.MARK_HEADER: self.mark}
        request = Request.from_request_target(method, path, headers, json.dumps(body or {}).encode())
        app = self.world.running_agent(host).app
        answer = await self.world.start_task_on_node(host, app.handle_request(request))
        assert answer.status < 300, answer.body
        return json.loads(answer.body or "null")

    async def create(self, host, name, **more):
        body = {"Image": "nginx", "HostConfig": {"NetworkMode": "app"}, **more}
        await self.ask(host, "POST", f"/containers/create?name={name}", body)

    async def run(self, host, name, **more):
        await self.create(host, name, **more)
        await self.ask(host, "POST", f"/containers/{name}/start")

    async def serve(self, host, name, replicas, **container):
        template = {"ContainerSpec": {"Image": "nginx", **container}, "Networks": [{"Target": "app"}]}
        body = {"Name": name, "TaskTemplate": template, "Mode": {"Replicated": {"Replicas": replicas}}}
        await self.ask(host, "POST", "/services/create", body)


class Trace:
    def __init__(self, world, mark):
        self.world, self.mark, self.story = world, mark, Story(steps.marked(mark))
        self.sessions = {name: host.agent.recorder.open_session(mark) for name, host in world.hosts.items()}

    async def settle(self):
        for _ in range(400):
            reports = {
                name: self.world.running_agent(name).steps.take_report(session, is_first=False)
                for name, session in self.sessions.items()
            }
            every = sorted((step for report in reports.values() for step in report.steps), key=lambda s: s.at)
            self.story.add_round(Round(every, reports))
            if self.story.is_settled:
                return
            await asyncio.sleep(0.1)
        raise AssertionError(self.story.waits)

    @property
    def entries(self):
        return list_entries(self.story.steps.values())

    @property
    def document(self):
        return msgspec.json.encode(self.entries).decode()

    def rows(self, host, table):
        rows = [entry for entry in self.entries if entry.kind == "row" and entry.source == host]
        return [
            (r.text, r.fields["entry"], r.fields["value"]) for r in rows if r.fields.get("table") == table
        ]


@asynccontextmanager
async def swarm(seed=0):
    """Three hosts, each with a container in the overlay app."""
    async with World(seed) as world:
        await asyncio.sleep(2)
        him = User(world)
        await him.ask(
            "node-1", "POST", "/networks/create", {"Name": "app", "Driver": "overlay", "Attachable": True}
        )
        await asyncio.sleep(1)
        for host in world.hosts:
            await him.run(host, f"on-{host}")
        await asyncio.sleep(1)
        yield world, User(world, "her"), him
        assert not [event for event in world.log.events if event.event == "node.bug"]


def test_containers_that_share_a_transaction_are_told_apart():
    async def main():
        async with swarm() as (world, her, him):
            for name in ("first", "hers", "his"):
                await him.create("node-1", name)
            trace = Trace(world, "her")
            starts = [(him, "first"), (her, "hers"), (him, "his")]
            await asyncio.gather(
                *(user.ask("node-1", "POST", f"/containers/{n}/start") for user, n in starts)
            )
            await trace.settle()
            view = world.running_agent("node-2").swarm_cache.view
            revisions = {
                e.name: view.revision_of_key(f"/shoal/v1/endpoints/{e.network}/{e.id}")
                for e in view.all_endpoints()
            }
            assert revisions["hers"] == revisions["his"]
            assert "his" not in trace.document
            assert "first" not in trace.document
            [address] = [e.ip_for_family(4) for e in view.all_endpoints() if e.name == "hers"]
            for host in ("node-2", "node-3"):
                assert ("add", "hers", address) in trace.rows(host, "name")
                assert trace.rows(host, "forwarding") == [("add", address, "node-1")]

    loop.run(main())


@pytest.mark.parametrize("seed", range(3))
def test_services_that_share_the_leaders_decisions_are_told_apart(seed):
    async def main():
        async with swarm(seed) as (world, her, him):
            await him.serve("node-1", "older", 3)  # so that each host has its balancer already
            await asyncio.sleep(2)
            him.mark = "him"
            traces = {"mine": Trace(world, "her"), "other": Trace(world, "him")}
            await asyncio.gather(her.serve("node-2", "mine", 3), him.serve("node-3", "other", 3))
            scheduled = []
            for name, trace in traces.items():
                await trace.settle()
                assert {word for word in ("mine", "other", "older") if f'"{word}' in trace.document} == {name}
                writes = [(e.revision, key) for e in trace.entries if e.kind == "write" for key in e.keys]
                scheduled.append({revision for revision, key in writes if key.label.startswith("tasks/")})
                assert sum(key.value == "running" and "task_status" in key.key for _, key in writes) == 3
                assert all(len(trace.rows(host, "balancer")) == 3 for host in world.hosts)
            assert scheduled[0] == scheduled[1]

    loop.run(main())


def test_the_end_of_her_container_belongs_to_whoever_has_stopped_it():
    async def main():
        async with swarm() as (world, her, him):
            hers, his, him.mark = Trace(world, "her"), Trace(world, "him"), "him"
            await her.run("node-1", "web")
            await him.ask("node-1", "POST", "/containers/web/kill")
            await hers.settle()
            await his.settle()
            assert [action for action, *_ in hers.rows("node-2", "forwarding")] == ["add"]
            assert [action for action, *_ in his.rows("node-2", "forwarding")] == ["remove"]
            assert "container.die" in his.document
            assert "container.die" not in hers.document

    loop.run(main())


def test_no_secret_leaves_a_host():
    async def main():
        async with swarm() as (world, her, _):
            trace = Trace(world, "her")
            secret = await her.ask(
                "node-1", "POST", "/secrets/create", {"Name": "pw", "Data": "aHVudGVyMg=="}
            )
            await her.ask("node-1", "POST", "/configs/create", {"Name": "conf", "Data": "aHVudGVyMg=="})
            used = [
                {"SecretID": secret["ID"], "SecretName": "pw", "File": {"Name": "pw", "UID": "0", "GID": "0"}}
            ]
            await her.serve("node-1", "api", 1, Env=["DB=hunter2"], Args=["--password=hunter2"], Secrets=used)
            await her.run("node-2", "web", Env=["DB=hunter2"], Labels={"a": "hunter2"})
            await asyncio.sleep(3)
            sent = msgspec.json.encode([session.steps for session in trace.sessions.values()]).decode()
            assert "hunter2" not in sent
            assert "aHVudGVy" not in sent
            assert all(masked in sent for masked in ("DB=***", "data ***", "secret_keys/<pw>"))

    loop.run(main())


def test_a_trace_changes_nothing_and_leaves_nothing_behind():
    async def main(is_traced):
        async with swarm() as (world, her, _):
            recorders = [host.agent.recorder for host in world.hosts.values()]
            if is_traced:
                Trace(world, "her")
            await her.serve("node-1", "api", 3)
            await asyncio.sleep(1)
            await world.kill_node("node-3")
            await asyncio.sleep(25)
            for recorder in recorders:
                recorder.close_session("her")
                assert not recorder.list_waits() or recorder.host == "node-3"
                assert (recorder._count > 0) == is_traced
            return world.loop.timers_set, [(event.at, event.node, event.event) for event in world.log.events]

    assert loop.run(main(is_traced=True)) == loop.run(main(is_traced=False))


@pytest.mark.parametrize(
    ("module", "limit", "said"),
    [
        (causes, "STEPS_MAX", "Steps of node-1 may be missing"),
        (story, "STEPS_MAX", "The trace is full"),
        (lines, "LINES_MAX", "left out here, but --json has them"),
    ],
)
def test_each_limit_says_what_it_has_left_out(monkeypatch, module, limit, said):
    monkeypatch.setattr(module, limit, 10 if module is causes else 5)

    async def main():
        async with swarm() as (world, her, _):
            trace = Trace(world, "her")
            await her.run("node-1", "web")
            await trace.settle()
            return lines.tell(trace.story, trace.entries).notes

    assert said in " ".join(loop.run(main()))
