"""A seed gives the same run of real programs, and a replay is checked.

SHOAL_GUEST_RUNS=10 plays a seed ten times.
"""

import os
import re
import shlex
import subprocess
from itertools import pairwise
from pathlib import Path

import pytest

import shoal
from shoal.scenario.files.load import load
from tests.shoal.engines.guest.scenarios import LANGUAGES, LOCK, RACE, SKEW, SMALL
from tests.support import repairs

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
RUNS = int(os.environ.get("SHOAL_GUEST_RUNS", "2"))


def files_of(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def printed(folder, container, word):
    """The time and the words of each line that begins with a word."""
    lines = map(str.split, (folder / "logs" / f"{container}.log").read_text().splitlines())
    return [(float(at[:-1]), words) for at, first, *words in lines if first == word]


def test_programs_of_five_languages_repeat_and_get_wrong_clocks(sh):
    (sh.folder / "it.yaml").write_text(LANGUAGES)
    first = sh.sim("it.yaml --seed 6 --random-latencies --keep first")
    assert (first["world"], first["guest"]["forced"]) == ("guest kernel", 0)
    for number in range(1, RUNS):
        loops = [subprocess.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(number % 2)]
        try:
            sh.sim(f"it.yaml --seed 6 --random-latencies --keep again-{number}")
        finally:
            for loop in loops:
                loop.kill()
                loop.wait()
        assert files_of(sh.folder / f"again-{number}") == files_of(sh.folder / "first")
    sh.sim("it.yaml --seed 0 --keep other")
    for name in ("in-c", "in-go", "in-rust", "in-java", "in-js"):
        ((_, first_luck),), ((_, second_luck),) = (
            printed(sh.folder / run, name, "luck") for run in ("first", "other")
        )
        assert first_luck != second_luck
    if "cpuid_fault" in Path("/proc/cpuinfo").read_text():
        assert printed(sh.folder / "other", "in-c", "rdrand")[0][1] == ["0"]

    for name, ways in (("in-c", 6), ("in-go", 2), ("in-java", 3)):
        waits = [
            (at - began, began, *words)
            for (began, _), (at, words) in pairwise(printed(sh.folder / "other", name, "waited"))
        ]
        skewed = [wait for wait in waits if 3.01 < wait[1] < 7.4]
        assert len({how for _, _, how, _ in skewed}) == ways
        took_s, began, _, day = waits[0]  # before the skew
        start_date = int(day) - (began + took_s)
        assert -1 < start_date - first["guest"]["date"] < 5  # the boot and the set-up
        for took_s, began, _, day in skewed:
            assert took_s == pytest.approx(0.5, abs=0.01)
            assert int(day) - start_date == pytest.approx(3600 + 3 + 2 * (began + took_s - 3), abs=1.5)
        right = [took_s for took_s, began, _, _ in waits if began < 1.9 or began > 8.01]
        assert right
        assert right == pytest.approx([1.0] * len(right), abs=0.01)


@pytest.mark.release
def test_a_lock_with_leases_fails_only_under_a_wrong_clock(sh):
    (sh.folder / "right.yaml").write_text(LOCK)
    (sh.folder / "skewed.yaml").write_text(LOCK + SKEW)
    assert shoal.play(sh.folder / "right.yaml").passed
    said = sh("fails shoal sim skewed.yaml --keep app/kept --report app/it.html --junit app/it.xml")
    assert re.search(r"touched [\d,]+ clock readings", said)
    assert "FAILED: A lock with leases (guest kernel, seed 0" in said
    assert "the replay was identical" in said
    assert "computing is not counted" in (sh.folder / "app/it.html").read_text()
    assert "<failure" in (sh.folder / "app/it.xml").read_text()
    assert "FAILED" in sh("fails shoal judge app/kept")

    again = re.search("Play it again: .*shoal sim (.*)", said)[1]
    replay = sh.sim(again, 1)  # though the mounted folder has the reports now
    assert (replay["undecided"], replay["guest"]["has_repeated"]) == ([], True)
    (sh.folder / "app/new").touch()
    (reason,) = sh.sim(again.replace("skewed", "right"), 3)["undecided"]
    assert reason.endswith("What has changed: the scenario; the file app/new (new)")


@pytest.mark.release
def test_seeds_find_a_race(sh):
    (sh.folder / "it.yaml").write_text(RACE)
    result = sh.sim("it.yaml --seeds 30", 1)
    assert re.match(r"\d+ of \d+ confirmed writes (was|were) lost", result["headline"])
    assert (result["seed"] > 0, result["guest"]["has_repeated"]) == (True, True)


@pytest.mark.release
def test_a_race_is_shrunk_and_replays(sh):
    (sh.folder / "it.yaml").write_text(RACE)
    said = sh("fails shoal sim it.yaml --seeds 30 --shrink")
    assert "The smallest scenario that fails has 0 of 2 steps" in said
    again = re.search("Play it: .*shoal sim (.*)", said)[1]
    assert shlex.split(again)[0] == "it.smaller.yaml"
    assert load(sh.folder / "it.smaller.yaml").lasts < 4
    for _ in range(2 * RUNS):
        assert sh.sim(again, 1)["undecided"] == []


@pytest.mark.release
def test_the_repaired_program_passes_the_shrunk_scenario(sh):
    (sh.folder / "it.yaml").write_text(repairs.FORGETS)
    assert "has 4 of 6 steps" in sh("fails shoal sim it.yaml --guest --shrink")
    smaller = sh.folder / "it.smaller.yaml"
    smaller.write_text(smaller.read_text().replace(repairs.BUG, ""))
    sh.sim("it.smaller.yaml --guest")


@pytest.mark.release
def test_the_prompt_looks_into_the_same_run(sh):
    (sh.folder / "it.yaml").write_text(
        SMALL.replace("2s", "5s").replace("[/app/in-c]", "[/app/in-c], network: bridge")
    )
    sh.sim("it.yaml --seed 1 --keep kept")
    pings = "exec one sh -c 'ping -i 0.2 172.17.0.1 >/dev/null 2>&1 & pidof in-c'"
    (sh.folder / "typed").write_text(f"logs one\n{pings}\ncapture it.pcapng 1s icmp")
    said = sh("shoal sim it.yaml --seed 1 --stop-at 2.5s <typed || echo exit $?")
    assert re.search(r"The run is paused at 2\.5\d\d s", said)
    before = [line.split(maxsplit=1) for line in (sh.folder / "kept/logs/one.log").read_text().splitlines()]
    assert "\n".join(text for at, text in before if float(at[:-1]) < 2.5) + "\n2.5" in said
    assert "s> 1\n" in said
    assert "ICMP" in sh("tshark -r it.pcapng")


def test_a_thread_that_spins_is_preempted_and_named(sh):
    (sh.folder / "it.yaml").write_text(SMALL.replace("/app/in-c", "/app/in-c, spin"))
    said = sh("shoal sim it.yaml")
    assert re.search('the thread "in-c" on .* had to be preempted by force, so this run may not repeat', said)
