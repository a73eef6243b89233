"""A container's connection counts as one from outside if its process does."""

from shoal.node.chaos.calls.outside import Owners
from tests.shoal.trial.applications import Client, Web, notes
from tests.shoal.trial.simulated import CallListener


def test_a_marked_connection_has_no_calling_container_even_across_hosts(monkeypatch):
    is_outside, logs = [], []

    class Namespaces(dict):
        def __contains__(self, owner):
            return bool(is_outside)

        def __missing__(self, owner):
            return lambda _head, answer: answer(Owners(is_caller_outside=True))

    def on_agent_created(listener, node, agent, original=CallListener.on_agent_created):
        agent.container_faults.outside_callers.namespaces = Namespaces()
        logs.append(listener.log)
        original(listener, node, agent)

    class WithTests(Web):
        async def start(self):
            is_outside.append(True)
            await Client(self.process)("LPUSH", "fixtures", "one")
            is_outside.clear()

    monkeypatch.setattr(CallListener, "on_agent_created", on_agent_created)
    notes(WithTests.service(), hosts=3).tried(budget_s=0)
    callers = {call.kind: call.caller for call in logs[0].calls_between(-1000) if call.callee == "db"}
    assert callers == {"LPUSH": "(tests)", "RPUSH": "web", "LLEN": "web"}
