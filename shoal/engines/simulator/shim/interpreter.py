"""Turns a child of the fork server into the user's program: `python FILE`, `-m MODULE`, `-c CODE` or `-`."""

from __future__ import annotations

import atexit
import code as code_module
import faulthandler
import os
import runpy
import signal
import sys
import threading
import time
import traceback
import types
from typing import Any

from . import bytecode, preloading
from .files import crash_points, file_locks, file_times, special_files
from .link import full_disk, simulation
from .link.simulation import Clock
from .network import names
from .process import processes, randomness, signals
from .threads.scheduler import Threads
from .virtual_fds import standard_streams

WITHOUT_VALUE = frozenset("bBdEhiIOqsSuvxP")
"""The options of python that take no value. They are accepted and ignored."""


def run_user_program(description: dict[str, Any], connection: int) -> None:
    """Run the user's Python program in this process, and report its exit code. Does not return.

    ``description`` is the simulator's start request as a dict, with the arguments, environment, seed and so
    on (StartPythonRequest in ../kernel/fork_server.py). ``connection`` is the socket to the simulator.
    """
    processes.patch_process_functions()
    Clock.now, Clock.wall = description["now"], description["wall"]
    names.ContainerHostname.name = description["hostname"]
    Threads.rng.seed(randomness.seed_rngs(description["seed"]))
    os.environ.clear()
    os.environ.update(description["environment"])
    time.tzset()  # the fork server has the machine's time zone
    file_times.start_tracking_file_changes()
    special_files.set_start_time_and_boot_id(description["seed"])
    file_locks.configure_lock_tracking(has_locks=description["jail"].get("has_locks", True))
    os.chdir(description["directory"])
    standard_streams.open_standard_streams(
        is_terminal=description["is_terminal"], is_stepped=description["is_stepped"]
    )
    simulation.connection = connection
    crash_points.watch_data_folders(description["data_folders"])
    faulthandler.register(signal.SIGUSR2, file=2, all_threads=True)  # dumps a hung program's stacks
    faulthandler.enable(file=2)
    signals.report_default_sigint_handler()
    full_disk.set_write_error(description["disk_error"])
    bytecode.use_precompiled_bytecode(description["bytecode"])
    code = _run_for_exit_code(description["arguments"])
    code = _shut_down_interpreter() or code
    simulation.exit_program(code)


def _run_for_exit_code(arguments: list[str]) -> int:
    """Run the program; return its exit code."""
    try:
        _run_command_line(arguments)
    except SystemExit as end:
        if end.code is None or isinstance(end.code, int):
            return (end.code or 0) & 255
        print(end.code, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        traceback.print_exc()
        return 130
    except BaseException:  # noqa: BLE001 - as Python does with what a program does not catch
        error = sys.exc_info()
        _strip_shim_frames(error[2])
        sys.excepthook(*error)
        return 1
    return 0


def _is_startup_frame(frame: types.FrameType) -> bool:
    """Return whether a frame belongs to the shim, or to a top-level module such as runpy."""
    package = frame.f_globals.get("__package__")
    return package == "" or f"{package}.".startswith(f"{__package__}.")


def _strip_shim_frames(trace: types.TracebackType | None) -> None:
    """Strip the shim's frames from the current exception's traceback, so that it starts in the program."""
    error = sys.exc_info()[1]
    while trace is not None and _is_startup_frame(trace.tb_frame) and trace.tb_next:
        if trace.tb_frame.f_globals.get("__name__") == "__main__":
            break
        trace = trace.tb_next
    assert error is not None
    error.__traceback__ = trace


def _shut_down_interpreter() -> int:
    """Do what Python does at exit: join threads, call atexit handlers, and flush stdout and stderr.

    Return the exit code 120 if any of these steps raises an exception, and 0 otherwise.
    """
    code = 0
    for last in (threading._shutdown, atexit._run_exitfuncs, _flush_standard_streams):  # type: ignore[attr-defined]
        try:
            last()
        except BaseException:  # noqa: BLE001 - each of them gets its turn
            traceback.print_exc()
            code = 120
    return code


def _flush_standard_streams() -> None:
    """Flush stdout and stderr, skipping a stream that the program or asyncio has already closed."""
    for file in (sys.stdout, sys.stderr):
        if file is not None and not file.closed:
            file.flush()


def _run_command_line(arguments: list[str]) -> None:
    """Parse python's command line, and run the program as the module __main__."""
    rest = list(arguments)
    while rest and rest[0].startswith("-") and rest[0] not in ("-", "-c", "-m"):
        option = rest.pop(0)
        if option in ("-V", "--version"):
            print(f"Python {sys.version.split()[0]}")
            return
        if option[:2] in ("-W", "-X"):
            if len(option) == 2 and rest:
                del rest[0]
        elif not set(option[1:]) <= WITHOUT_VALUE:
            raise SystemExit(
                f"unknown option {option}\nusage: python [option] ... [-c cmd | -m mod | file | -] [arg] ..."
            )
    kind = rest.pop(0) if rest else "-"
    if kind == "-m":
        sys.argv = rest
        preloading.prepend_to_sys_path(os.getcwd())
        runpy._run_module_as_main(rest[0])  # type: ignore[attr-defined]
        return
    main = types.ModuleType("__main__")
    sys.modules["__main__"] = main
    if kind == "-c":
        sys.argv = ["-c", *rest[1:]]
        preloading.prepend_to_sys_path("")
        code, name = rest[0], "<string>"
    elif kind == "-":
        sys.argv = ["-", *rest]
        preloading.prepend_to_sys_path("")
        if sys.stdin.isatty():
            code_module.interact(f"Python {sys.version}", local=main.__dict__, exitmsg="")
            return
        code, name = sys.stdin.read(), "<stdin>"
    elif os.path.isdir(kind):
        sys.argv = [kind, *rest]
        preloading.prepend_to_sys_path(kind)
        runpy._run_module_as_main("__main__", alter_argv=False)  # type: ignore[attr-defined]
        return
    else:
        sys.argv = [kind, *rest]
        preloading.prepend_to_sys_path(os.path.dirname(os.path.abspath(kind)))
        main.__file__, name = os.path.abspath(kind), kind
        code = _read_source(kind)
    exec(bytecode.compile_main_module(code, name), main.__dict__)


def _read_source(path: str) -> Any:
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError as error:
        print(f"python: can't open file {path!r}: [Errno {error.errno}] {error.strerror}", file=sys.stderr)
        raise SystemExit(2) from None
