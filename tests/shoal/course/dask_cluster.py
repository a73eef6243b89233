"""A real Dask cluster on loopback, with the certificate of docs/reference/experiments/search.md."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

KEY = "openssl req -x509 -newkey ed25519 -nodes -days 365 -subj /CN=grading -keyout dask.pem -out dask.pem"
SETTINGS = ("CA_FILE", "SCHEDULER__CERT", "WORKER__CERT", "CLIENT__CERT")
DASK = (sys.executable, "-m", "dask")


@contextmanager
def dask_cluster(folder: Path) -> Iterator[tuple[str, list[subprocess.Popen[bytes]]]]:
    """Give the scheduler's address and two workers. Meanwhile, the environment has the certificate."""
    subprocess.run(KEY.split(), cwd=folder, check=True, capture_output=True)
    with ExitStack() as started:
        for name in [f"DASK_DISTRIBUTED__COMM__TLS__{setting}" for setting in SETTINGS]:
            os.environ[name] = str(folder / "dask.pem")
            started.callback(os.environ.pop, name)

        def start(*words: str) -> subprocess.Popen[bytes]:
            quiet = ("--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0")
            log = started.enter_context((folder / "dask.log").open("ab"))
            process = started.enter_context(subprocess.Popen([*DASK, *words, *quiet], cwd=folder, stderr=log))
            started.callback(process.kill)
            return process

        file = folder / "scheduler.json"
        scheduler = start("scheduler", "--protocol", "tls", "--port", "0", "--scheduler-file", str(file))
        while not (file.exists() and file.read_text().endswith("}")):
            assert scheduler.poll() is None, (folder / "dask.log").read_text()
            time.sleep(0.05)
        address = json.loads(file.read_text())["address"]
        workers = [start("worker", address, "--nthreads", "1", nanny) for nanny in ("--no-nanny", "--nanny")]
        while (folder / "dask.log").read_text().count("Registered to") < len(workers):
            assert all(worker.poll() is None for worker in workers), (folder / "dask.log").read_text()
            time.sleep(0.05)
        yield address, workers
