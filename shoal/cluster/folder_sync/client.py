"""Starts the process that keeps the private copies of a run in step, and sends it requests."""

import json
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from shoal.cluster.directories import home, make_private_directory
from shoal.cluster.folder_sync import server
from shoal.node.keeper import user_ids
from shoal.node.model.mount import KEPT
from shoal.system.linux import crun
from shoal.system.machine import timeouts

_PROGRAM = f"""\
import json, sys
sys.path.insert(0, sys.argv[1])
from shoal.system.linux.crun import enter_user_and_network_namespaces
if maps := json.loads(sys.argv[2]):
    enter_user_and_network_namespaces(*maps)  # before an import can start a thread
from {server.__name__} import serve
serve(*json.loads(sys.argv[3]))
"""


class SyncFailed(Exception):
    """A request has failed, or the process has ended. The message says why."""


class FolderSync:
    """The private copies of one run. The process starts with the first copy.

    The methods block, and raise SyncFailed. Without ``delivers``, nothing arrives or is kept. Without
    ``as_containers``, the process has the user's own rights.
    """

    def __init__(self, *, delivers: bool = True, as_containers: bool = True) -> None:
        self._delivers, self._as_containers = delivers, as_containers
        self.kept_in = home().resolve() / KEPT
        self._process: subprocess.Popen[bytes] | None = None
        self._opened, self._asking = ExitStack(), threading.Lock()
        self._own_readers = 0

    def provide(self, source: Path, mounted: Iterable[Path]) -> server.Filled:
        """Return a copy of a path without the changes of earlier containers, of which none may run."""
        with self._asking:
            if self._process is None:
                self._start()
            filled: server.Filled = self._ask("provide", str(source), [*map(str, mounted)])
        return filled

    def listen(self, barrier: Path) -> None:
        """Let the hosts of a cluster wait at a socket until the copies are in step. Call `provide` first."""
        with self._asking:
            self._ask("listen", str(barrier))

    def share(self) -> None:
        """Undo what is only in the copies, and let all later changes reach the user's paths."""
        with self._asking:
            if self._process:
                self._ask("share")

    def stores(self) -> list[Path]:
        """Return the user's folders in which all new files stay with the copy."""
        with self._asking, suppress(SyncFailed):  # `observe` reports it
            if self._process:
                return [*map(Path, self._ask("stores"))]
        return []

    def observe(self) -> server.Observed:
        """Return what has happened to the copies; nothing while a copy is being made."""
        observed = server.Observed(stale_reads=[], problems=[])
        if self._asking.acquire(blocking=False):
            try:
                observed = self._ask("observe") if self._process else observed
            finally:
                self._asking.release()
        if self._own_readers:
            observed["stale_reads"] = []
        return observed

    @contextmanager
    def ignoring_reads(self) -> Iterator[None]:
        """Let Shoal or a build read the user's folders. This also drops reads that nobody has asked for."""
        self._own_readers += 1
        try:
            yield
        finally:
            with suppress(SyncFailed):  # the next request reports it
                self.observe()
            self._own_readers -= 1

    def finish(self) -> list[server.Kept]:
        """Pass on the last files, end the process, and return the copies that stay."""
        with self._asking, self._opened:
            try:
                kept: list[server.Kept] = self._ask("finish") if self._process else []
            finally:
                self._process = None
        return kept

    def _start(self) -> None:
        make_private_directory(self.kept_in)
        maps = user_ids.find().uid_and_gid_maps, timeouts.HANG_S * timeouts.timeout_scale_factor()
        self._errors = self._opened.enter_context(tempfile.TemporaryFile())  # noqa: SIM115
        namespace = json.dumps(maps if self._as_containers else None)
        arguments = namespace, json.dumps([str(self.kept_in), self._delivers])
        process = subprocess.Popen(  # noqa: S603
            [sys.executable, "-P", "-c", _PROGRAM, str(Path(__file__).parents[3]), *arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            bufsize=0,
            start_new_session=True,  # Ctrl-C must not end it before the containers
        )
        self._process = self._opened.enter_context(process)

    def _ask(self, *request: object) -> Any:
        assert self._process is not None
        requests, answers = self._process.stdin, self._process.stdout
        assert requests is not None and answers is not None  # noqa: PT018
        with suppress(BrokenPipeError):
            requests.write(f"{json.dumps(request)}\n".encode())
        if not (line := answers.readline()):
            self._errors.seek(0)
            raise SyncFailed(
                f"the process for private copies has ended: {crun.error_message(self._errors.read())}"
            )
        answer = json.loads(line)
        if "error" in answer:
            raise SyncFailed(answer["error"])
        return answer["result"]
