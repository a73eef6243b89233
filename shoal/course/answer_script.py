"""Runs a student's answer.sh in a jail, with the real docker command, against a simulated cluster.

The jail has each host's API socket, and one more socket through which `sleep` advances virtual time.
"""

from __future__ import annotations

import asyncio
import re
import shutil
import socket
import sys
import tempfile
from collections.abc import Callable, Mapping
from contextlib import AsyncExitStack
from pathlib import Path

from shoal.advice.packages import install_command
from shoal.cluster.simulated.driver import SimulationDriver
from shoal.cluster.simulated.engine_sockets import SimulatedEngineApiProxy
from shoal.course.lab import LabError
from shoal.course.students import SCRIPT
from shoal.course.submissions import write_files
from shoal.maelstrom.programs.jails import ENVIRONMENT
from shoal.node.edge.http.engine_server import HttpServer
from shoal.node.model.times import parse_duration
from shoal.simulator.kernel.folders import chown_to_program_user, prepare_jail_root, remove
from shoal.simulator.kernel.fork_server import ExecRequest, get_or_start_fork_server
from shoal.simulator.kernel.processes import JailedProcess

PRELUDE = Path(__file__).with_name("prelude.sh")
VIRTUAL_S_MAX = 600.0
OUTPUT_BYTES_MAX = 1 << 20
ERROR_LINES, ERROR_LINE_CHARACTERS = 5, 300
LIMITS = {"memory_bytes": 512 << 20, "processes": 128, "file_bytes": 64 << 20, "counts_addresses": False}
NON_ERROR_PREFIXES = ("WARNING: ", "Run 'docker")
"""Prefixes that the docker command gives to stderr lines that are not errors."""
_TIME = re.compile(rb"(\d{0,9}\.?\d{1,9}(?:ms|s|m|h|))\n")


def find_docker() -> Path:
    """Return the path of the docker command. Raises LabError."""
    if (found := shutil.which("docker")) is None:
        raise LabError(f"this lab needs the docker command, but no engine: {install_command('docker-cli')}")
    return Path(found).resolve()


class AnswerScriptRunner:
    """Runs a student's answer.sh once, against a simulated cluster.

    The callback ``show`` receives the script's stdout and stderr.
    """

    def __init__(
        self, driver: SimulationDriver, files: Mapping[str, bytes], show: Callable[[bytes], None]
    ) -> None:
        self._driver = driver
        self._files = files
        self._show = show
        self._printed_bytes = 0
        self._errors = b""
        self._stopped_because = ""
        self._over = asyncio.Event()
        self._warnings: set[str] = set()
        """The cluster's warnings, which `docker service` prints without a prefix."""
        driver.simulation.on_warning = self._warnings.add

    async def run(self, time_limit_s: float) -> list[str]:
        """Run the script, with a timeout in real seconds. Return notes for the student. Raises LabError."""
        loop, driver = asyncio.get_running_loop(), self._driver
        async with AsyncExitStack() as opened:
            sockets = await self._serve_engine_apis(opened)
            opened.callback(driver.hang_up)
            ours, theirs = zip(*(socket.socketpair() for _ in range(3)), strict=True)
            for end in (*ours, *theirs):
                opened.enter_context(end)
            process = self._start_in_jail(sockets, [end.fileno() for end in theirs], opened)
            opened.callback(process.kill_and_reap)
            loop.add_reader(process.fileno(), self._over.set)
            opened.callback(loop.remove_reader, process.fileno())
            for end in ours:
                end.setblocking(False)
            for end, is_error in ((ours[0], False), (ours[1], True)):
                loop.add_reader(end, self._read_output, end, is_error)
                opened.callback(loop.remove_reader, end)
            driving = asyncio.create_task(driver.advance_while_clients_wait(until=VIRTUAL_S_MAX))
            driving.add_done_callback(
                lambda _: self._stop_script(f"it takes more than {VIRTUAL_S_MAX:g} virtual seconds")
            )
            sleeping = asyncio.create_task(self._serve_sleep_requests(ours[2]))
            timeout = loop.call_later(
                time_limit_s, self._stop_script, f"it takes more than {time_limit_s:g} real seconds"
            )
            await self._over.wait()
            timeout.cancel()
            for task in (driving, sleeping):
                if not task.cancel():
                    task.result()  # re-raise the task's exception, if any
        return self._notes_for_student()

    async def _serve_engine_apis(self, opened: AsyncExitStack) -> Path:
        """Serve each host's Engine API on a Unix socket, and return the folder with the sockets."""
        folder = Path(opened.enter_context(tempfile.TemporaryDirectory(prefix="shoal-hosts-")))
        chown_to_program_user(folder)
        for node in self._driver.simulation.world.hosts:
            engine = HttpServer(SimulatedEngineApiProxy(self._driver, node), folder / f"{node}.sock")
            await engine.start()
            opened.push_async_callback(engine.stop)
            chown_to_program_user(folder / f"{node}.sock")
        return folder

    def _start_in_jail(self, sockets: Path, files: list[int], opened: AsyncExitStack) -> JailedProcess:
        server = get_or_start_fork_server(sys.executable)
        root = server.new_folder()
        opened.callback(remove, root)
        write_files(self._files, root / "app")
        prepare_jail_root(root)
        chown_to_program_user(root / "app")
        shown = {"/run/hosts": sockets, "/run/bin/docker": find_docker()}
        is_jailed = "files" not in server.missing
        hosts, docker = map(Path, shown) if is_jailed else shown.values()
        mounts = [
            {"source": str(source), "target": target, "is_read_only": True}
            for target, source in shown.items()
        ]
        execution = ExecRequest(
            command=("/bin/bash", "-c", PRELUDE.read_text(), SCRIPT),
            environment={
                **ENVIRONMENT,
                "PATH": f"{docker.parent}:{ENVIRONMENT['PATH']}",
                "SHOAL_HOSTS": str(hosts),
                "GOMAXPROCS": "1",  # with many CPUs, docker's threads would exceed the process limit
            },
            directory="app",
            numbers=(1, 2, 3),
            jail={
                "root": server.path_seen_by_server(root),
                "mounts": mounts,
                "limits": LIMITS,
            },
        )
        return JailedProcess(server, execution, files)

    def _read_output(self, end: socket.socket, is_error: bool) -> None:
        data = end.recv(OUTPUT_BYTES_MAX)
        self._printed_bytes += len(data)
        if self._printed_bytes > OUTPUT_BYTES_MAX:
            self._errors = b""  # how much stderr has arrived by now is nondeterministic
            return self._stop_script(f"it prints more than {OUTPUT_BYTES_MAX >> 20} MiB")
        self._errors += data if is_error else b""
        return self._show(data)

    async def _serve_sleep_requests(self, end: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        while request := _TIME.fullmatch(await loop.sock_recv(end, 64)):
            seconds = parse_duration(
                f"0{request[1].decode()}", ("", "ms", "s", "m", "h")
            )  # the 0 is for ".5"
            if self._driver.simulation.elapsed_virtual_seconds + seconds > VIRTUAL_S_MAX:
                break
            await self._driver.advance_virtual_time(seconds)
            await loop.sock_sendall(end, b"\n")
        self._stop_script(f"it sleeps for more than {VIRTUAL_S_MAX:g} seconds, or for no time such as 5s")

    def _stop_script(self, because: str) -> None:
        if not self._over.is_set():
            self._stopped_because = because
            self._over.set()

    def _notes_for_student(self) -> list[str]:
        lines = dict.fromkeys(self._errors.decode(errors="replace").splitlines())
        errors = [
            line
            for line in lines
            if line and line not in self._warnings and not line.startswith(NON_ERROR_PREFIXES)
        ]
        notes = [f"{SCRIPT} printed: {line[:ERROR_LINE_CHARACTERS]}" for line in errors[:ERROR_LINES]]
        if self._stopped_because:
            notes.append(f"{SCRIPT} was stopped, because {self._stopped_because}. What it had built counts.")
        return notes
