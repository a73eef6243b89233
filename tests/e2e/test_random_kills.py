"""Kills all processes of a busy cluster at random moments. It resumes with all that it has confirmed.

The long form has 200 kills: at work, during a shutdown, during `shoal stop`, and during `shoal up`.
The kernel's cache survives a kill, so tests/tools/stock tests a power failure.
"""

import random
import subprocess
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from shoal.cluster.deletion import delete_cluster_directory
from shoal.cluster.record import cluster_directory_path
from shoal.docker.api.errors import EngineApiError
from tests.e2e.busy_user import BusyUser
from tests.support.crashes import crash, shut_down
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), pytest.mark.usefixtures("lab_home", "namespaces")]

MOMENTS = ("work", "up", "stop", "shutdown", "work")
WORK_S_MAX = 1.0


class Trial:
    """A cluster, its users, and the ways to kill it."""

    def __init__(self, seed, layers):
        self.rng, self.name = random.Random(seed), f"killed-{seed}"
        self.directory = cluster_directory_path(self.name)
        members = "3" if seed % 4 == 3 else "1"
        self.up = "up", "-d", "--no-broker", "--etcd-members", members, "--set", f"layer_store={layers}"
        self.durations_s = {"up": 2.0, "stop": 1.0}
        self.kills = Counter()
        self.users = [
            BusyUser(self.directory / f"node-{number}/docker.sock", f"{seed}/{number}")
            for number in (1, 2, 3)
        ]

    def shoal(self, *words, kills=False):
        """Run a command. With ``kills``, kill it and the cluster at some moment of its usual duration."""
        command, begun = [sys.executable, "-m", "shoal", *words, "--name", self.name], time.monotonic()
        timeout_s = self.rng.uniform(0.1, 1) * self.durations_s[words[0]] if kills else None
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=timeout_s, check=False)
        except subprocess.TimeoutExpired:
            self.kills[f"during {words[0]}"] += 1
        else:
            assert done.returncode == 0, done.stderr
            self.durations_s[words[0]] = time.monotonic() - begun
            if kills:
                self.kills[f"right after {words[0]}"] += 1
        if kills:
            crash(self.directory)

    def work_and_end(self, moment):
        is_ending = threading.Event()
        with ThreadPoolExecutor() as pool:
            working = [pool.submit(user.work, is_ending) for user in self.users]
            time.sleep(self.rng.uniform(0, WORK_S_MAX))
            is_ending.set()
            try:
                if moment in ("up", "stop"):
                    self.shoal("stop", kills=moment == "stop")
                else:
                    self.kills[f"during {moment}"] += 1
                    if moment == "shutdown":
                        shut_down(self.directory, self.rng.uniform(0, 0.5))
            finally:
                crash(self.directory)
        for work in working:
            work.result()
        if moment == "up":
            self.shoal(*self.up, kills=True)

    def check(self):
        for user in self.users:
            user.check()
        services = {name for user in self.users for name in user.services()}
        wait_until(
            lambda: services <= {name for user in self.users for name in user.services_running_here()},
            why="a service has no task",
        )


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.release)])
def test_a_killed_cluster_resumes_with_all_confirmed_objects_and_synced_files(seed, tmp_path):
    trial = Trial(seed, tmp_path / "layers")
    try:
        trial.shoal(*trial.up, kills=True)  # the very first start
        trial.kills.clear()
        trial.shoal(*trial.up)
        engine = trial.users[0].engine
        try:
            engine.run_container("host", ["true"])
        except EngineApiError as error:
            pytest.skip(str(error))
        engine.request_json(
            "POST", "/networks/create", {"Name": "app", "Driver": "overlay", "Attachable": True}
        )
        for user in trial.users:
            user.set_up()
        for moment in MOMENTS:
            trial.work_and_end(moment)
            trial.shoal(*trial.up)
            trial.check()
        confirmed = sum((user.confirmed for user in trial.users), Counter())
        print(f"kills: {dict(trial.kills)}; confirmed: {dict(confirmed)}")
        assert confirmed, "the cluster was not busy"
    finally:
        trial.shoal("down")
        delete_cluster_directory(tmp_path / "layers")
