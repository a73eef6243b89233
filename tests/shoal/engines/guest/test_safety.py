"""A guest has limits, sees only what it was given, and leaves nothing behind."""

import os
import signal
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from shoal.engines.choice import load_scenario_and_choose_engine
from shoal.engines.guest.experiment import Experiment
from shoal.engines.guest.kernel.build import CACHE
from shoal.engines.guest.kernel.source import DISTRIBUTION, VARIABLE, KernelSource
from shoal.engines.guest.modes import JailMethod
from shoal.engines.progress import Progress
from tests.shoal.engines.guest.processes import command_of, descendants, until
from tests.shoal.engines.guest.scenarios import SMALL
from tests.support.session import build_guest_kernel
from tests.support.warm_command import SCRIPT
from tests.tools.machines import on

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]


def with_steps(*commands):
    return (
        SMALL
        + "timeline:\n"
        + "".join(f"  - {{at: 0s, do: exec, container: one, {command}}}\n" for command in commands)
    )


def test_a_run_that_reaches_a_limit_is_undecided(sh):
    (sh.folder / "it.yaml").write_text(with_steps("command: [dd, if=/dev/zero, of=/big, bs=1M, count=2000]"))
    (reason,) = sh.sim("it.yaml", 3, "SHOAL_GUEST_MEMORY_MB=600")["undecided"]
    assert reason == "the guest has used its 600 MB of memory: raise SHOAL_GUEST_MEMORY_MB"
    (sh.folder / "it.yaml").write_text(SMALL.replace("2s", "1h"))
    (reason,) = sh.sim("it.yaml", 3, "SHOAL_GUEST_SECONDS=1")["undecided"]
    assert reason == "the guest has used its 1 s of real time: raise SHOAL_GUEST_SECONDS"


@pytest.mark.parametrize(
    ("number", "machine"),
    [
        (signal.SIGINT, ""),
        pytest.param(signal.SIGKILL, "", marks=pytest.mark.release),
        pytest.param(signal.SIGKILL, "ubuntu-24.04", marks=pytest.mark.release),
    ],
)
def test_the_kernel_is_jailed_and_ends_with_shoal(sh, number, machine):
    (sh.folder / "it.yaml").write_text(SMALL.replace("2s", "1h"))
    command = [*(on(machine) if machine else ()), SCRIPT, "sim", "it.yaml"]
    with subprocess.Popen(
        command, cwd=sh.folder, env=sh.environment, stdout=subprocess.PIPE, text=True
    ) as sim:
        try:
            assert "the scenario begins" in sim.stdout.readline()
            started = [*descendants(sim.pid)]
            (linux,) = [pid for pid in started if command_of(pid).startswith("linux\0")]
            assert "seccomp=on" in command_of(linux)
            assert not Path(f"/proc/{linux}/root{sh.folder}").exists()
            assert [
                line.split()[0] for line in Path(f"/proc/{linux}/net/dev").read_text().splitlines()[2:]
            ] == ["lo:"]
        finally:
            # The imitation of a machine is a process in front of Shoal's.
            *_, shoal = (pid for pid in (sim.pid, *descendants(sim.pid)) if "sim\0it.yaml" in command_of(pid))
            os.kill(shoal, number)
    until(lambda: not any(map(command_of, started)))
    until(lambda: not [*(CACHE / "jail").glob("*/*"), *CACHE.glob("tmp*")])  # other tests may have guests
    assert {path.name for path in sh.folder.iterdir()} == {"app", "docker", "it.yaml"}


@pytest.mark.release
def test_a_run_without_a_jail_says_so_and_replays_with_one(sh, monkeypatch):
    (sh.folder / "it.yaml").write_text(
        SMALL.replace("command: [/app/in-c]", "image: host, command: [java, -cp, /app, Probe]")
    )
    scenario, _ = load_scenario_and_choose_engine(sh.folder / "it.yaml")
    for module in ("modes", "machine"):
        monkeypatch.setattr(
            f"shoal.engines.guest.{module}.detect_jail_method", lambda: JailMethod("plain", "it is forbidden")
        )
    said = []
    with closing(Experiment(scenario, Progress(said.append))) as experiment:
        with experiment.boot_guest(scenario, 2):
            started = until(
                lambda: [
                    line for line in map(command_of, descendants(os.getpid())) if line.startswith("linux\0")
                ]
            )
        safe = experiment.play(scenario, 2).guest
    assert "seccomp=on" not in started[0]
    assert "safe mode, which is slower: it has no jail, since it is forbidden" in said[-1]
    assert sh.sim(f"it.yaml --seed 2 --replay {safe.id}")["guest"]["has_repeated"]
    fast = sh.sim("it.yaml --seed 2")["guest"]["id"]
    assert safe.describe_replay_mismatch(fast).endswith(
        "What has changed: the kernel's mode, which is the safe mode here"
    )


@pytest.mark.release
@pytest.mark.parametrize("source", ["", DISTRIBUTION])
def test_a_run_repeats_only_with_a_kernel_from_the_same_source(sh, source):
    build_guest_kernel(KernelSource(source))
    (sh.folder / "it.yaml").write_text(SMALL + "timeline: [{at: 1s, do: clock-skew, offset: 1h, for: 1s}]")
    first_guest, second_guest = (
        sh.sim("it.yaml --seed 1", 0, f"{VARIABLE}={source}")["guest"] for _ in range(2)
    )
    assert first_guest == second_guest
    replay = sh.sim(f"it.yaml --seed 1 --replay {first_guest['id']}", 3 if source else 0)
    changes = [reason.partition("What has changed: ")[2] for reason in replay["undecided"]]
    assert changes == (["the guest kernel"] if source else [])
