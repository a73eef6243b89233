"""Runs the script of a sample in a temporary home, and in a network namespace of its own."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from shoal.system.machine.cache import cache_folder
from tests.checks.markdown import ROOT
from tests.e2e import gallery_images
from tests.tools.samples.declarations import SampleError, Script

TIMEOUT_S = 1800
STOP_S = 60
SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
REQUIRE_SUCCESS = "\n(exit $?)\n"
"""`bash -e` alone goes on if the first part of `a && b` fails."""
SEPARATOR = "--- the next command of the sample ---"
START_ENGINE = """\
shoal up -d --name engine --nodes 1 --no-broker
export SHOAL_LOCAL_IMAGES=true DOCKER_HOST=unix://$HOME/.local/state/shoal/engine/node-1/docker.sock
docker load -i ~/images.tar"""
"""A host stands in for the reader's Docker engine, from which Shoal takes images."""


def exit_on_signals() -> None:
    """Let the first signal end this process with a clean-up, which later signals do not interrupt."""

    def exit_once(received: int, _: object) -> None:
        for number in SIGNALS:  # make passes on a signal that its whole group has received
            signal.signal(number, signal.SIG_IGN)
        sys.exit(128 + received)

    for number in SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:  # as under nohup
            signal.signal(number, exit_once)


def run(script: Script) -> list[str]:
    """Return what each command prints, without the paths of this machine. Raises SampleError."""
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:
        home = Path(name)
        _furnish(home, script)
        lines = ["ip link set lo up", START_ENGINE if script.images else "", *script.before]
        for command in script.commands:
            lines += [f"echo '{SEPARATOR}'", command]
        code, printed = _execute(REQUIRE_SUCCESS.join(lines), home)
    outputs = without_local_paths(printed, home).split(f"{SEPARATOR}\n")[1:]
    if code != script.exit_code or len(outputs) != len(script.commands):
        raise SampleError(f"the exit code is {code} after {len(outputs)} of its commands:\n{printed}")
    return outputs


def without_local_paths(text: str, home: Path) -> str:
    """Write paths as they are for a reader whose clone is ~/shoal."""
    for path, shown in ((home, "~"), (ROOT, "~/shoal"), (Path.home(), "~")):
        text = re.sub(rf"(?<![\w~]){re.escape(str(path))}(?![\w-])", shown, text)
    return text


def _furnish(home: Path, script: Script) -> None:
    (home / ".cache").symlink_to(cache_folder().parent)  # it has the built-in images and the guest kernel
    for folder in ("examples", "labs"):
        shutil.copytree(ROOT / folder, home / "shoal" / folder, ignore=shutil.ignore_patterns("__pycache__"))
    for name, content in script.files:
        (home / "shoal" / name).write_text(content)
    if script.images:
        images = gallery_images.images()
        if unknown := set(script.images) - set(images):
            raise SampleError(f"there is no image {min(unknown)}; choose from {', '.join(images)}")
        (home / "images.tar").write_bytes(
            gallery_images.saved({name: images[name] for name in script.images})
        )


def _execute(lines: str, home: Path) -> tuple[int, str]:
    environment = {
        "HOME": str(home),
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "LANG": "C.UTF-8",
        "PYTHONUNBUFFERED": "1",  # keeps stdout and stderr in the order in which a terminal shows them
        "SHOAL_LOCAL_IMAGES": "false",
        "SHOAL_NODE_INTERNET": "false",
    }
    log = home / "output.log"
    with log.open("wb") as output:
        shell = subprocess.Popen(
            ["unshare", "--net", "bash", "-ec", lines],
            cwd=home / "shoal",
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
    try:
        return shell.wait(TIMEOUT_S), log.read_text()
    except subprocess.TimeoutExpired:
        raise SampleError(f"it has not ended after {TIMEOUT_S} s:\n{log.read_text()}") from None
    finally:
        _end_process_group(shell)
        down = subprocess.run(["shoal", "down", "--all"], env=environment, capture_output=True, text=True)
        if down.returncode:
            sys.exit(f"The clusters of the sample did not stop: {down.stderr}")


def _end_process_group(shell: subprocess.Popen[bytes]) -> None:
    """End the shell, and wait for its commands too, which can still write into the home."""
    deadline = time.monotonic() + STOP_S
    with contextlib.suppress(ProcessLookupError):  # the group is empty
        os.killpg(shell.pid, signal.SIGTERM)
        while time.monotonic() < deadline:
            shell.poll()
            os.killpg(shell.pid, 0)
            time.sleep(0.1)
        os.killpg(shell.pid, signal.SIGKILL)
    shell.wait()
