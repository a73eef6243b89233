"""Runs a student's answer.sh in a jail, with the real docker command, against a simulated cluster.

The jail has each host's API socket, and one more socket through which `sleep` advances virtual time.
"""

import asyncio
import re
import socket
import sys
import tempfile
from collections.abc import Mapping
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path

from shoal.course import shell
from shoal.course.checks.cluster_checks import describe_missing_image
from shoal.course.script.guest_messages import ScriptEnded
from shoal.course.shell import PROCESSES_MAX, TOO_LONG, VIRTUAL_S_MAX, ScriptMonitor
from shoal.course.students import SCRIPT
from shoal.course.submissions import write_files
from shoal.engines.simulator.cluster.engine_sockets import SimulatedEngineApiProxy
from shoal.engines.simulator.cluster.pacing import SimulationDriver
from shoal.engines.simulator.kernel.folders import chown_to_program_user, prepare_jail_root, remove
from shoal.engines.simulator.kernel.fork_server import ExecRequest, get_or_start_fork_server
from shoal.engines.simulator.kernel.processes import JailedProcess
from shoal.node.api.http import Answer, Request
from shoal.node.edge.http.engine_server import HttpServer
from shoal.node.model.times import parse_duration

LIMITS = {
    "memory_bytes": 512 << 20,
    "processes": PROCESSES_MAX,
    "file_bytes": 64 << 20,
    "counts_addresses": False,
}
_IMAGE_FILES = re.compile(
    r"(?:/v[\d.]+)?/(?:build|commit|images/load|images/(?:.+/)?get|containers/.+/export)"
)
"""The routes that read or write the files of an image, which a simulated host does not have."""
_TIME = re.compile(rb"(\d{0,9}\.?\d{1,9}(?:ms|s|m|h|))\n")


class _GapRecordingProxy(SimulatedEngineApiProxy):
    async def handle_request(self, request: Request) -> Answer:
        if _IMAGE_FILES.fullmatch(request.path):
            gaps = self._driver.simulation.world.stub_gaps
            gaps.record_missing_feature("the simulator cannot build, save or load images")
        return await super().handle_request(request)


class AnswerScriptRunner:
    """Runs a student's answer.sh once, in a directory named ``folder``, against a simulated cluster.

    All that the script has missed is added to the simulation's record of missing stubs.
    """

    def __init__(self, driver: SimulationDriver, files: Mapping[str, bytes], folder: str) -> None:
        self._driver, self._files, self._folder = driver, files, folder
        self._script = ScriptMonitor()
        self._record_gap = driver.simulation.world.stub_gaps.record_missing_feature
        self._warnings: set[str] = set()
        """The cluster's warnings, which `docker service` prints without a prefix."""
        driver.simulation.on_warning = self._warnings.add

    async def run(self, time_limit_s: float) -> ScriptEnded:
        """Run the script, with a timeout in real seconds. Return its output and notes. Raises LabError."""
        loop, driver, script = asyncio.get_running_loop(), self._driver, self._script
        async with AsyncExitStack() as opened:
            sockets = await self._serve_engine_apis(opened)
            opened.callback(driver.hang_up)
            streams = script.open_streams(opened.enter_context(ExitStack()))
            ours, theirs = (opened.enter_context(end) for end in socket.socketpair())
            ours.setblocking(False)
            process = self._start_in_jail(sockets, [*streams, theirs.fileno()], opened)
            opened.callback(process.kill_and_reap)
            loop.add_reader(process.fileno(), script.is_over.set)
            opened.callback(loop.remove_reader, process.fileno())
            driving = asyncio.create_task(driver.advance_while_clients_wait(until=VIRTUAL_S_MAX))
            driving.add_done_callback(lambda _: script.stop(TOO_LONG))
            sleeping = asyncio.create_task(self._serve_sleep_requests(ours))
            timeout = loop.call_later(time_limit_s, self._stop_at_time_limit, time_limit_s)
            await script.is_over.wait()
            timeout.cancel()
            for task in (driving, sleeping):
                if not task.cancel():
                    task.result()  # re-raise the task's exception, if any
        outdated = shell.outdated_clients(self._files)
        for gap in *outdated, *script.missing_tools():
            self._record_gap(gap)
        for event in driver.simulation.world.log.events:
            if event.event == "image.missing":
                self._record_gap(describe_missing_image(str(dict(event.fields)["image"])))
        notes = script.notes_for_student(self._warnings)
        return ScriptEnded(script.output, notes, has_reached_end=script.has_reached_end and not outdated)

    def _stop_at_time_limit(self, time_limit_s: float) -> None:
        too_long = f"takes more than {time_limit_s:g} real seconds"
        self._record_gap(f"{SCRIPT} {too_long} in the simulation")  # the machine may be slow
        self._script.stop(f"it {too_long}")

    async def _serve_engine_apis(self, opened: AsyncExitStack) -> Path:
        """Serve each host's Engine API on a Unix socket, and return the folder with the sockets."""
        folder = Path(opened.enter_context(tempfile.TemporaryDirectory(prefix="shoal-hosts-")))
        chown_to_program_user(folder)
        for node in self._driver.simulation.world.hosts:
            engine = HttpServer(_GapRecordingProxy(self._driver, node), folder / f"{node}.sock")
            await engine.start()
            opened.push_async_callback(engine.stop)
            chown_to_program_user(folder / f"{node}.sock")
        return folder

    def _start_in_jail(self, sockets: Path, files: list[int], opened: AsyncExitStack) -> JailedProcess:
        server = get_or_start_fork_server(sys.executable)
        root = server.new_folder()
        opened.callback(remove, root)
        prepare_jail_root(root)
        (home := root / "home/student").mkdir(parents=True)
        write_files(self._files, home / self._folder)
        programs = shell.docker_programs(self._files)
        shown = {"/run/hosts": sockets} | {f"/run/bin/{name}": path for name, path in programs.items()}
        places = Path("/home/student"), Path("/run/hosts"), Path("/run/bin")
        if "files" in server.missing:  # without a jail, nothing is mounted
            places = home, sockets, sockets
            for name, path in programs.items():
                (sockets / name).symlink_to(path)
        shell.link_compose_plugin(home, places[2])
        for path in (home.parent, *home.parent.rglob("*")):
            if not path.is_symlink():
                chown_to_program_user(path)
        mounts = [
            {"source": str(source), "target": target, "is_read_only": True}
            for target, source in shown.items()
        ]
        execution = ExecRequest(
            command=shell.command(),
            environment=shell.environment(*places) | {"SHOAL_SIMULATED": "1"},
            directory=f"home/student/{self._folder}",
            numbers=(1, 2, 3, 4),
            jail={
                "root": server.path_seen_by_server(root),
                "mounts": mounts,
                "limits": LIMITS,
            },
        )
        return JailedProcess(server, execution, files)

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
        self._script.stop(f"it sleeps for more than {VIRTUAL_S_MAX:g} seconds, or for no time such as 5s")
