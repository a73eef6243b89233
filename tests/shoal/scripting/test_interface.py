"""`import shoal`: what scripts and tests of others rely on. The examples in its docstrings run here, too."""

import asyncio
import doctest
from pathlib import Path
from types import ModuleType

import pytest

import shoal
from shoal.scripting import entry, swarm

PAGE = Path(__file__).parents[3] / "docs/reference/experiments/python.md"


@pytest.mark.parametrize("module", [swarm, entry])
def test_examples_in_docstrings(module: ModuleType) -> None:
    outcome = doctest.testmod(module)
    assert outcome.attempted > 0
    assert outcome.failed == 0


@pytest.mark.long
def test_examples_in_the_page() -> None:
    outcome = doctest.testfile(str(PAGE), module_relative=False)
    assert outcome.attempted > 0
    assert outcome.failed == 0


def test_everything_stable_is_documented() -> None:
    for name in shoal.__all__:
        assert getattr(shoal, name).__doc__, name
        assert f"`{name}" in PAGE.read_text(), f"docs/reference/experiments/python.md does not mention {name}"


def test_a_refusal_is_the_engines_own() -> None:
    with shoal.simulated(nodes=1) as swarm:
        swarm.create_network("app")
        with pytest.raises(shoal.Refused, match="network with name app already exists"):
            swarm.create_network("app")


def test_real_programs_are_refused_in_a_simulation() -> None:
    with shoal.simulated(nodes=1) as swarm, pytest.raises(shoal.Refused, match=r"use shoal\.live"):
        swarm.run("kv", "redis-server", image="host")


def test_a_wrong_folder_is_named() -> None:
    with (
        shoal.simulated(nodes=1) as swarm,
        pytest.raises(ValueError, match='there is no folder "nothing" in '),
    ):
        swarm.run("kv", "python", "server.py", image="python", files="nothing")


def test_a_wrong_option_is_named() -> None:
    with shoal.simulated(nodes=1) as swarm:
        with pytest.raises(ValueError, match='"netwrk" means nothing here: did you mean "network"'):
            swarm.run("web", netwrk="app")
        with pytest.raises(ValueError, match='loss: "rate" is missing'):
            swarm.do("loss", seconds=1)
        with pytest.raises(ValueError, match='loss: "seconds" is missing'):
            swarm.do("loss", rate=0.1)
        with pytest.raises(ValueError, match='did you mean "loss"'):
            swarm.do("los", rate=0.1, seconds=1)


def test_a_wrong_host_is_named() -> None:
    with shoal.simulated(nodes=2) as pair:
        for mistake in (
            lambda: pair.run("web", on="node-9"),
            lambda: pair.create_network("app", on="node-9"),
            lambda: pair.partition(["node-1"], ["node-9"], seconds=1),
            lambda: pair.do("loss", rate=0.1, on=["node-9"], seconds=1),
            lambda: pair.kill("node-9"),
            lambda: pair.request("node-9", "GET", "/info"),
        ):
            with pytest.raises(ValueError, match='no host "node-9": this swarm has node-1, node-2'):
                mistake()


def test_a_swarm_ends_with_its_block() -> None:
    with shoal.simulated(nodes=1) as swarm:
        web = swarm.run("web")
    with pytest.raises(RuntimeError, match="inside its with block"):
        web.ping("web")


def test_asynchronous_code_needs_a_thread() -> None:
    def hosts() -> tuple[str, ...]:
        with shoal.simulated(nodes=1) as swarm:
            return swarm.hosts

    async def in_the_loop() -> None:
        hosts()

    with pytest.raises(RuntimeError, match=r"await asyncio\.to_thread"):
        asyncio.run(in_the_loop())
    assert asyncio.run(asyncio.to_thread(hosts)) == ("node-1",)


def test_a_swarm_has_a_host() -> None:
    with pytest.raises(ValueError, match="at least one host"), shoal.simulated(nodes=0):
        pass


def test_editors_can_complete_the_names() -> None:
    assert set(shoal.__all__) <= set(dir(shoal))


def test_a_killed_host_comes_back_with_its_containers() -> None:
    with shoal.simulated(nodes=2, seed=5) as pair:
        pair.create_network("app")
        pair.run("web", image="nginx", network="app", restart="always")
        probe = pair.run("probe", on="node-2", network="app")
        pair.kill("node-1")
        pair.sleep(10)
        assert not probe.ping("web")
        pair.start("node-1")
        assert pair.wait_until(lambda: probe.ping("web")) < 10


def test_the_same_seed_gives_the_same_run() -> None:
    def took(seed: int) -> float:
        with shoal.simulated(nodes=3, seed=seed) as some:
            some.create_network("app")
            some.run("web", network="app")
            some.run("probe", on="node-2", network="app").ping("web")
            return some.now

    assert took(1) == took(1)


def test_a_host_is_killed_once_and_started_once() -> None:
    with shoal.simulated(nodes=2) as pair:
        with pytest.raises(shoal.Refused, match="node-1 runs already"):
            pair.start("node-1")
        pair.kill("node-1")
        with pytest.raises(shoal.Refused, match="node-1 does not run"):
            pair.kill("node-1")


def test_a_script_forms_a_swarm_on_simulated_time() -> None:
    with shoal.simulated(nodes=2, formed=False) as hosts:
        with pytest.raises(shoal.Refused, match="This node is not a swarm manager"):
            hosts.create_network("app")
        hosts.request("node-1", "POST", "/swarm/init", {})
        token = hosts.request("node-1", "GET", "/swarm")["JoinTokens"]["Worker"]
        wish = {"RemoteAddrs": ["192.168.65.2:2377"], "JoinToken": token}
        hosts.request("node-2", "POST", "/swarm/join", wish)
        hosts.create_network("app")
        hosts.run("web", image="nginx", on="node-1", network="app")
        assert hosts.run("probe", on="node-2", network="app").ping("web")
