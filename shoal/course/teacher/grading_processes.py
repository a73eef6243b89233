"""Grades each submission in its own subprocess, with time and memory limits.

Jails confine a student's programs. But a submission can also overload the grading code itself, with a
simulated cluster full of containers or a history that is hard to search. Such a subprocess can be killed
without affecting other submissions.
"""

import functools
import gc
import multiprocessing
import os
import resource
import signal
import tempfile
import time
import traceback
from multiprocessing import forkserver
from multiprocessing.connection import Connection
from multiprocessing.context import ForkServerContext
from pathlib import Path
from threading import Event

import msgspec

from shoal.course.grade import Grade
from shoal.course.grading import Grading, grade_in_guest, grade_in_jails, regrade_if_needed
from shoal.course.job import GradingJob
from shoal.course.lab import LabError
from shoal.course.students import PROGRAMS
from shoal.engines.search.pools.process_pool import exclude_cwd_from_child_imports, exit_when_parent_exits
from shoal.engines.simulator.kernel.fork_server import end_fork_servers
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

MEMORY_BYTES_MAX = 2 << 30
"""The limit on the resident memory of a judge and all its descendants together."""
POLL_S = 0.2
STOP_S = 2.0
"""How long to wait for ``stop`` after a judge dies: a signal to the whole grader may reach it first."""
TIME_LIMITS = 5
"""A judge's timeout for each seed, as a multiple of the job's time limit."""
SLOW_FILES, SLOW_FACTOR = {"main", "main.go", "Main.java", "main.rs"}, 4
"""Programs that need a build or may run in real time, and how many times longer their timeout is."""
JUDGE_FAILED = "the judge has failed"


def grade_in_subprocess(job: GradingJob, processor: int | None = None, stop: Event | None = None) -> Grade:
    """Grade a submission in a subprocess, pinned to ``processor`` if one is given.

    Raises LabError if the lab cannot run here, and KeyboardInterrupt on Ctrl-C or when ``stop`` is set.
    """
    # A guest kernel has limits of its own, and its first build must not count against a submission.
    if job.file.parse_with_seed(job.seeds[0]).needs_real_programs:
        result = grade_in_guest(job, stop)
    else:
        result = regrade_if_needed(job, _supervise_grading_process(job, processor, stop), stop).grade
    if stop is not None and stop.is_set():
        raise KeyboardInterrupt
    return result


def _supervise_grading_process(job: GradingJob, processor: int | None, stop: Event | None) -> Grading:
    multiprocessing.current_process().daemon = False  # Dask's workers are daemons, which may have no children
    context = _start_fork_server()
    ours, theirs = context.Pipe(duplex=False)
    limit_s = TIME_LIMITS * job.time_limit_s * len(job.seeds) * timeouts.timeout_scale_factor()
    limit_s *= max(1, len(job.files.keys() & PROGRAMS))
    if job.files.keys() & SLOW_FILES:
        limit_s *= SLOW_FACTOR
    with ours, tempfile.TemporaryDirectory(prefix="shoal-") as place:
        with theirs:
            judge = context.Process(
                target=_run_grading_process, args=(job, theirs, place, processor), daemon=True
            )
            judge.start()
        try:
            deadline = time.monotonic() + limit_s
            while not ours.poll(POLL_S):
                if stop is not None and stop.is_set():
                    raise KeyboardInterrupt
                if time.monotonic() > deadline:
                    return _grade_for_aborted_job(
                        job, f"the submission takes more than {limit_s:g} real seconds"
                    )
                if _resident_bytes(str(judge.pid)) > MEMORY_BYTES_MAX:
                    return _grade_for_aborted_job(
                        job, f"the submission takes more than {MEMORY_BYTES_MAX >> 30} GiB of memory"
                    )
            outcome: Grading | str = msgspec.json.decode(ours.recv_bytes(), type=prepared(Grading | str))
        except EOFError:
            judge.join(POLL_S)
            if judge.exitcode == -signal.SIGINT or (stop is not None and stop.wait(STOP_S)):
                raise KeyboardInterrupt from None  # an interrupted judge must not produce a grade
            return _grade_for_aborted_job(job, f"{JUDGE_FAILED}: its process has ended")
        finally:
            judge.kill()
            judge.join()
    if isinstance(outcome, str):
        raise LabError(outcome)
    return outcome


@functools.cache
def _start_fork_server() -> ForkServerContext:
    """Start the fork server for the grading subprocesses, and return its multiprocessing context."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload([__name__])
    with exclude_cwd_from_child_imports():
        forkserver.ensure_running()
    return context


def _resident_bytes(process: str) -> int:
    """Return the resident memory of a process and its descendants, in bytes (proc_pid_statm(5))."""
    try:
        own = int(Path(f"/proc/{process}/statm").read_text().split()[1]) * resource.getpagesize()
        children = [
            child
            for file in Path(f"/proc/{process}/task").glob("*/children")
            for child in file.read_text().split()
        ]
    except FileNotFoundError, ProcessLookupError:
        return 0  # the process has just exited
    return own + sum(map(_resident_bytes, children))


def _grade_for_aborted_job(job: GradingJob, because: str) -> Grading:
    """Return a "not checked" grade for a submission whose grading crashed or exceeded a limit.

    The grading machine may be at fault. So the grade has no cache key, and the next `shoal grade` tries
    again.
    """
    return Grading(msgspec.structs.replace(job.make_grade_with_checks_skipped(because), digest=""))


def _run_grading_process(job: GradingJob, result: Connection, place: str, processor: int | None) -> None:
    exit_when_parent_exits()
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    gc.freeze()
    tempfile.tempdir = place
    if processor is not None:
        os.sched_setaffinity(0, {processor})
    outcome: Grading | str
    try:
        outcome = grade_in_jails(job)
    except LabError as error:
        outcome = str(error)
    except Exception as error:  # noqa: BLE001 - the teacher sees it, and the other submissions go on
        traceback.print_exception(error, limit=-5)
        outcome = _grade_for_aborted_job(job, f"{JUDGE_FAILED} with {type(error).__name__}")
    end_fork_servers()
    result.send_bytes(msgspec.json.encode(outcome))
