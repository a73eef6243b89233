"""What Shoal 0.1.0 offered works, or is refused with what to use instead."""

import re
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

import shoal
from shoal.cluster.address_blocks import preferred_block
from shoal.node.programs.alternatives import INSTEAD
from shoal.node.programs.applets import find
from tests.support.choice import one_in

ROOT = Path(__file__).parents[2]
PROGRAMS = """[ arp ash awk bash cat conntrack curl cut dash date dig
docker-entrypoint.sh echo env false getent
grep head hello host hostname id ifconfig ip iperf3 kill ls nc netcat netstat nginx nslookup ping printenv
printf ps pwd rm route sed seq sh sleep sort ss tail tcpdump tee test timeout touch tr traceroute true uname
uniq wc wget which whoami /whoami yes"""
"""The simulated programs of 0.1.0."""
REMOVED = [name for name in PROGRAMS.split() if find(name, {}) is None]


@pytest.fixture(scope="module")
def swarm():
    with ExitStack() as opened:
        swarm = opened.enter_context(shoal.simulated(nodes=1))
        swarm.run("box").execute(REMOVED[0])  # so that the error comes with any selection of tests
        yield swarm
        with pytest.raises(shoal.Undecided, match="the simulator has no stub of"):
            opened.close()


@pytest.mark.parametrize("name", one_in(4, REMOVED))
def test_a_removed_program_is_refused_with_what_to_use(swarm, name):
    advice = f"there is no stub for {name}: use "
    with pytest.raises(shoal.Refused, match=f"executable file not found in .PATH: {advice}"):
        swarm.run(f"run-{name}", name)
    box = swarm.containers["box"]
    for words in ((name,), (f"/usr/bin/{name}",), ("timeout", "1", name), ("busybox", name)):
        assert advice in box.execute(*words).text
    for line in (f"exec {name}", f"/bin/{name} -x", *([name] if name != "pwd" else [])):  # sh has its own pwd
        outcome = box.execute("sh", "-c", line)
        assert (outcome.code, advice in outcome.text) == (127, True)


@pytest.mark.parametrize("name", ["local", "return", "shift", "trap", "unset"])
def test_so_is_a_removed_command_of_the_shell(swarm, name):
    assert f"has no {name}: use " in swarm.containers["box"].execute("sh", "-c", name).text


@pytest.mark.parametrize(
    ("container", "timeline"),
    [
        ("{on: node-1, command: [curl, web]}", "[]"),
        ("{on: node-1}", "[{at: 0s, do: exec, container: box, command: [curl, web]}]"),
        ("{on: node-1}", "[{at: 0s, do: exec, container: box, command: [sh, -c, curl web]}]"),
    ],
)
def test_a_scenario_says_what_to_use(tmp_path, container, timeline):
    (file := tmp_path / "s.yaml").write_text(
        f"title: t\nnodes: 1\ncontainers:\n  box: {container}\ntimeline: {timeline}"
    )
    assert "no stub for curl: use `wget -qO- URL`" in shoal.play(file).failures[0].text


def test_the_image_of_iperf3_says_what_to_use(swarm):
    with pytest.raises(shoal.Refused, match=r"no stub for iperf3: use .* nicolaka/netshoot"):
        swarm.request("node-1", "POST", "/containers/create", {"Image": "networkstatic/iperf3"})


def test_the_commands_that_the_advice_names_work(swarm):
    words = {"URL": "http://localhost", "NAME": "localhost", "HOST": "localhost", "PORT": "80"}
    words |= {"SECONDS": "1", "COMMAND": "true", "> FILE": "echo > /one"}
    web = swarm.run("web", image="nginx")
    for line in re.findall(r"`(.*?)`", " ".join(INSTEAD.values())):
        if line.startswith(("docker", "shoal", "traffic")):
            continue
        command = re.sub("|".join(words), lambda found: words[found[0]], line)
        outcome = web.execute("sh", "-c", f"echo a b | {command} | head -n 1")
        assert not re.search("not found|not known|missing|rror", outcome.text), command


def test_the_documentation_lists_the_removed_programs():
    page = (ROOT / "docs/reference/experiments/simulation.md").read_text()
    assert [name for name in REMOVED if f"`{name}`" not in page] == []
    assert sorted(INSTEAD) == REMOVED


@pytest.mark.long
@pytest.mark.slow
def test_up_takes_tls_and_the_file_for_prometheus_fits_its_cluster(place):
    assert "contradict each other" in place.refusal("up -d --tls --insecure")
    with place.cluster("up -d --tls --no-broker"):
        record = place.json("home/old/cluster.json")
        assert record["tls"]
        printed = place.shoal("metrics --prometheus")
    # The cluster of a plain `shoal up` has block 0, and the file names a link to the password.
    printed = printed.replace(f"127.0.{record['block']}.", f"127.0.{preferred_block('default')}.")
    printed = printed.replace(f"{place.path}/home/old/", "")
    assert yaml.safe_load((ROOT / "deploy/prometheus.yaml").read_text()) == yaml.safe_load(printed)
