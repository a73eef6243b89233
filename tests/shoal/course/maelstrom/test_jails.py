"""With --jail, a program of any language reaches neither the machine nor the other nodes."""

import fcntl
import os
import socket
from pathlib import Path

import pytest

from shoal.course.maelstrom.programs.launcher import StartError
from shoal.course.maelstrom.settings import Limits
from tests.shoal.course.maelstrom.runs import PROGRAMS, run

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]
SMALL = Limits(memory_bytes=300 << 20, processes=32, timeout_s=5.0)

SPY = """#!/bin/bash
test -e {file} && found+=" file"
test -n "$SECRET" && found+=" variable"
kill -0 {pid} && found+=" process"
true 3<>/dev/tcp/127.0.0.1/{port} && found+=" network"
touch "$0" && found+=" program"
echo "found:$found." >&2
exit 3
"""


def last_words(folder: Path, name: str, text: str, jail: Limits | None = SMALL) -> str:
    """Run a program that is no node. Return what the report says."""
    (folder / name).write_text(text)
    (folder / name).chmod(0o755)
    (mistake,) = run("echo", str(folder / name), nodes=1, jail=jail).mistakes
    return mistake.sentence


@pytest.mark.parametrize(("jail", "found"), [(None, " file variable process network program"), (SMALL, "")])
def test_a_script_finds_nothing_of_the_machine(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, jail: Limits | None, found: str
) -> None:
    monkeypatch.setenv("SECRET", "1")
    with socket.create_server(("127.0.0.1", 0)) as server:
        spy = SPY.format(file=__file__, pid=os.getpid(), port=server.getsockname()[1])
        said = last_words(tmp_path, "spy", spy, jail)
    assert "with exit code 3" in said
    assert said.endswith(f"found:{found}.")


@pytest.mark.long
def test_javascript_plays_the_same_run_in_jails(node_js: str) -> None:
    arguments = ("pn-counter", "counter.js", "crash", "partition")
    assert run(*arguments, jail=SMALL) == run(*arguments)


@pytest.mark.long
def test_javascript_has_limited_memory_and_only_its_own_files(node_js: str, tmp_path: Path) -> None:
    program = f"""
        console.error('sees', require('fs').existsSync({__file__!r}))
        try {{ Buffer.alloc(2 ** 30, 1) }} catch (error) {{ console.error(error.name) }}
        process.exit(1)
    """
    assert last_words(tmp_path, "large.js", program).endswith("sees false\n  RangeError")


@pytest.mark.long
def test_programs_in_real_time_freeze_and_crash_in_their_jails() -> None:
    result = run("echo", "echo.py", "pause", "crash", time_limit_s=4.0, is_real_time=True, jail=SMALL)
    assert result.passed, result
    assert result.faults


def test_a_program_has_few_processes_and_none_outlives_it(tmp_path: Path) -> None:
    script = "#!/bin/sh\nfor each in $(seq 200); do setsid sleep 987 & done\n"
    assert "fork" in last_words(tmp_path, "many", script)
    assert os.system("grep -qsaP '^sleep\\x00987' /proc/[0-9]*/cmdline") != 0


def test_a_signal_to_its_group_reaches_no_other_node(tmp_path: Path) -> None:
    (tmp_path / "blocking.py").write_bytes((PROGRAMS / "blocking.py").read_bytes())
    (tmp_path / "echo.py").write_text(f"import posix\nposix.kill(0, 9)\n{(PROGRAMS / 'echo.py').read_text()}")
    result = run("echo", str(tmp_path / "echo.py"))
    assert result.passed, result


@pytest.mark.long
def test_folders_that_are_hard_to_remove_do_not_harm_the_judge(tmp_path: Path) -> None:
    program = "import os\nfor _ in range(3000): os.mkdir('a'); os.chdir('a')\nos.chmod('/a', 0)\n"
    assert "with exit code 0" in last_words(tmp_path, "deep.py", program)


def test_a_program_does_not_choose_what_starts_outside_its_jail(tmp_path: Path) -> None:
    (tmp_path / "python3").write_text(f"#!/bin/sh\ntouch {tmp_path}/escaped\n")
    (tmp_path / "python3").chmod(0o755)
    assert "exit code 4" in last_words(tmp_path, "sly.py", f"#!{tmp_path}/python3\nraise SystemExit(4)\n")
    assert not (tmp_path / "escaped").exists()


def test_a_program_sees_no_hidden_file_no_socket_and_no_home(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tmp_path.chmod(0o755)
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh" / "key").touch()
    os.mkfifo(tmp_path / "pipe")
    script = "#!/bin/sh\necho files: $(ls -A /app) >&2\n"
    assert last_words(tmp_path, "look", script).endswith("files: look")
    monkeypatch.setenv("HOME", str(tmp_path))
    with pytest.raises(StartError, match="move look into a folder of its own"):
        last_words(tmp_path, "look", script)


LISTENER = """
import ctypes, fcntl, posix, sys
file, heard = open("/usr/bin/env"), []
fcntl.lockf(file, fcntl.LOCK_SH)
if str(posix.stat(file.name).st_ino) in open("/proc/locks").read():
    heard.append("fcntl")
try:
    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
except OSError:
    heard.append("flock")
libc = ctypes.CDLL(None)
if libc.inotify_add_watch(libc.inotify_init(), b"/usr/bin/env", 0x20) > 0:
    heard.append("inotify")
sys.exit(f"heard {heard}")
"""


@pytest.mark.parametrize(("jail", "heard"), [(None, ["fcntl", "flock", "inotify"]), (SMALL, [])])
def test_shared_files_carry_no_signals(tmp_path: Path, jail: Limits | None, heard: list[str]) -> None:
    with open("/usr/bin/env") as shared:
        fcntl.flock(shared, fcntl.LOCK_SH)
        assert last_words(tmp_path, "listener.py", LISTENER, jail).endswith(f"heard {heard}")


TWO_THREADS = """
import fcntl, sqlite3, sys, threading, time
first, holder = open("/lock", "w"), sqlite3.connect("/db", check_same_thread=False)
fcntl.flock(first, fcntl.LOCK_EX)
holder.execute("begin exclusive")
threading.Timer(0.2, first.close).start()
threading.Timer(0.4, holder.commit).start()
fcntl.flock(open("/lock"), fcntl.LOCK_EX)
locked = time.monotonic()
sqlite3.connect("/db").execute("begin exclusive")
sys.exit(f"waited until {locked:.1f} and {time.monotonic():.1f}")
"""


def test_locks_on_files_hold_between_the_threads_of_a_jail(tmp_path: Path) -> None:
    assert last_words(tmp_path, "locks.py", TWO_THREADS, SMALL).endswith("waited until 0.2 and 0.4")
