"""What scripts and tests can do with a container: Container and the logs of a Swarm, in a simulated world."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

import shoal
from shoal.judge import Register, linearizable, read_history
from shoal.scripting.logs import LogLine
from shoal.scripting.story import LINES_MAX, format_failure_log

COUNTER = """
import pathlib, time
file = pathlib.Path("starts")
starts = int(file.read_text()) + 1 if file.exists() else 1
file.write_text(str(starts))
print("start", starts)
while True:
    time.sleep(1)
    print("tick")
"""


@pytest.fixture
def swarm() -> Iterator[shoal.Swarm]:
    with shoal.simulated(nodes=2, seed=4) as swarm:
        swarm.create_network("app")
        yield swarm


@pytest.fixture
def counter(swarm: shoal.Swarm) -> shoal.Container:
    return swarm.run("counter", "python", "-c", COUNTER, image="python", network="app")


def ticks(container: shoal.Container) -> int:
    return sum(line.text == "tick" for line in container.logs)


def test_a_restarted_program_finds_its_files(counter: shoal.Container) -> None:
    assert counter.wait_for_log("start").text == "start 1"
    counter.restart()
    assert counter.wait_for_log("start").text == "start 2"
    counter.kill()
    assert (counter.status, counter.wait()) == ("exited", 137)
    counter.start()
    counter.wait_for_log("start 3")


def test_a_line_of_an_earlier_start_does_not_count() -> None:
    with shoal.simulated(nodes=1) as swarm:  # where a restart takes no time
        calm = swarm.run(
            "calm", "python", "-c", "import time; print('ready'); time.sleep(99)", image="python"
        )
        assert calm.wait_for_log("ready") == calm.logs[0]
        calm.restart()
        assert calm.wait_for_log("ready") is not None
        assert len(calm.logs) == 2


def test_a_line_counts_once_it_is_whole_and_only_for_the_start_that_began_it() -> None:
    program = "import os, time; os.write(1, b're'); time.sleep(1); os.write(1, b'ady\\nready?')"
    with shoal.simulated(nodes=1) as swarm:
        slow = swarm.run("slow", "python", "-c", f"{program}; time.sleep(99)", image="python")
        assert slow.wait_for_log("re").text == "ready"
        slow.restart()
        restarted = swarm.now
        found = slow.wait_for_log("re")
        assert (found.text, found.at > restarted) == ("ready", True)


def test_lines_have_the_time_at_which_they_were_printed(swarm: shoal.Swarm, counter: shoal.Container) -> None:
    start = counter.wait_for_log("start")
    swarm.sleep(3.5)
    times = [line.at - start.at for line in counter.logs if line.text == "tick"]
    assert times == pytest.approx([1, 2, 3], abs=0.01)


def test_a_paused_container_continues_by_itself(swarm: shoal.Swarm, counter: shoal.Container) -> None:
    swarm.sleep(1.5)
    counter.pause(seconds=10)
    assert (counter.status, ticks(counter)) == ("paused", 1)
    swarm.sleep(9)
    assert ticks(counter) == 1
    swarm.sleep(3)
    assert counter.status == "running"
    assert ticks(counter) > 1


def test_heal_ends_a_pause(swarm: shoal.Swarm, counter: shoal.Container) -> None:
    counter.pause(seconds=1000)
    swarm.heal()
    assert counter.status == "running"


def test_a_container_that_was_killed_while_it_was_paused_stays_so(
    swarm: shoal.Swarm, counter: shoal.Container
) -> None:
    counter.pause(seconds=5)
    counter.kill()
    swarm.sleep(10)
    assert counter.status == "exited"


def test_a_partition_cuts_off_one_container(swarm: shoal.Swarm, counter: shoal.Container) -> None:
    probe = swarm.run("probe", network="app")
    other = swarm.run("other", network="app", on="node-2")
    counter.partition(seconds=10)
    assert (probe.ping("counter"), probe.ping("other")) == (False, True)
    swarm.sleep(10)
    assert other.ping("counter")


def test_a_single_host_is_cut_off_from_all_others(swarm: shoal.Swarm) -> None:
    probe = swarm.run("probe", network="app")
    swarm.run("other", network="app", on="node-2")
    swarm.partition(["node-2"], seconds=10)
    assert not probe.ping("other")


def test_the_lines_of_a_dead_host_can_be_read(swarm: shoal.Swarm, counter: shoal.Container) -> None:
    swarm.sleep(2.5)
    swarm.kill("node-1")
    swarm.sleep(20)
    assert [line.text for line in swarm.logs] == ["start 1", "tick", "tick"]
    swarm.start("node-1")
    counter.start()
    swarm.sleep(1.5)
    assert [line.text.partition(" ")[0] for line in swarm.logs][3:] == ["start", "tick"]


def test_a_program_has_the_clock_of_its_host(swarm: shoal.Swarm) -> None:
    clock = swarm.run("clock", image="python", network="app")
    read = ("python", "-c", "import time; print(time.time())")
    before = float(clock.execute(*read).text)
    swarm.do("clock-skew", on=["node-1"], offset=100, seconds=10)
    assert float(clock.execute(*read).text) - before == pytest.approx(100, abs=1)


def test_waiting_ends_with_a_sentence(swarm: shoal.Swarm, counter: shoal.Container) -> None:
    with pytest.raises(TimeoutError, match='counter has not printed "ready" after 5 s'):
        counter.wait_for_log("ready", timeout_s=5)
    with pytest.raises(TimeoutError, match="counter still runs after 5 s"):
        counter.wait(timeout_s=5)
    with pytest.raises(TimeoutError, match="the condition was still false after 5 s"):
        swarm.wait_until(lambda: False, timeout_s=5)


def test_a_program_that_has_ended_is_not_only_silent(swarm: shoal.Swarm) -> None:
    broken = swarm.run("broken", "python", "nothing.py", image="python")
    with pytest.raises(TimeoutError, match='has not printed "ready" after 5 s: it has ended with code 2'):
        broken.wait_for_log("ready", timeout_s=5)


def test_all_containers_can_be_found(swarm: shoal.Swarm, counter: shoal.Container) -> None:
    probe = swarm.run("probe", on="node-2")
    assert [(name, found.host) for name, found in swarm.containers.items()] == [
        ("counter", "node-1"),
        ("probe", "node-2"),
    ]
    probe.remove()
    assert list(swarm.containers) == ["counter"]


def test_a_folder_that_programs_cannot_read_is_refused(
    swarm: shoal.Swarm, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tmp_path.chmod(0o700)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    body = {"Image": "python", "HostConfig": {"Binds": [f"{tmp_path}:/data"]}}
    with pytest.raises(shoal.Refused, match=f"cannot read {tmp_path}: chmod"):
        swarm.request("node-1", "POST", "/containers/create", body)


def test_files_can_be_a_path(swarm: shoal.Swarm, tmp_path: Path) -> None:
    tmp_path.chmod(0o755)
    (tmp_path / "hello.py").write_text("print('hello')")
    hello = swarm.run("hello", "python", "hello.py", image="python", files=tmp_path)
    assert hello.wait_for_log("hello")
    assert hello.wait() == 0


def test_the_numbers_of_a_script_come_from_the_seed() -> None:
    def numbers(seed: int) -> list[float]:
        with shoal.simulated(nodes=1, seed=seed) as swarm:
            return [swarm.random.random() for _ in range(3)]

    assert numbers(1) == numbers(1) != numbers(2)


def test_a_story_has_the_last_lines_of_everybody() -> None:
    chatty = [LogLine(float(number), "chatty", f"line {number}") for number in range(100)]
    calm = [LogLine(0.0, "", "docker run"), LogLine(0.0, "calm", "ready")]
    told = format_failure_log([*calm, *chatty, *[LogLine(200.0, "calm", "again")] * 5]).splitlines()
    left_out = 100 - LINES_MAX
    assert told[0] == f"({left_out} earlier lines are left out: swarm.logs has those of all containers)"
    assert told[1] == "    0.000 s  test    docker run"
    assert told.pop(2) == "    0.000 s  calm    ready"
    assert told[2] == f"{100 - LINES_MAX:9.3f} s  chatty  line {100 - LINES_MAX}"
    assert told[-1] == "  200.000 s  calm    again  (5 times)"
    assert len(told) == 2 + LINES_MAX + 1


def test_the_judge_reads_what_clients_print(swarm: shoal.Swarm) -> None:
    client = """
import json, sys
print(json.dumps({"begin": 1, "function": "write", "key": "x", "argument": 4}))
print(json.dumps({"end": 1}))
print(json.dumps({"begin": 2, "function": "read", "key": "x"}))
print(json.dumps({"end": 2, "result": int(sys.argv[1])}))
"""
    swarm.run("honest", "python", "-c", client, "4", image="python").wait()
    assert linearizable(read_history(swarm.logs), Register())
    swarm.run("stale", "python", "-c", client, "3", image="python").wait()
    assert "stale" in str(linearizable(read_history(swarm.logs), Register()))


@pytest.mark.parametrize("seed", range(1, 4))
def test_another_host_can_use_a_new_network_at_once(seed: int) -> None:
    with shoal.simulated(nodes=4, seed=seed) as swarm:
        swarm.create_network("app")
        assert swarm.run("first", on="node-4", network="app").addresses


@pytest.mark.long
def test_the_first_ping_of_a_new_container_is_answered() -> None:
    for seed in range(20):
        with shoal.simulated(nodes=2, seed=seed) as swarm:
            swarm.create_network("app")
            swarm.run("web", network="app")
            assert swarm.run("probe", on="node-2", network="app").ping("web"), seed
