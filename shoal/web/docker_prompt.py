"""The program that runs in a terminal of the live page: `python docker_prompt.py NODE CONTAINER SESSION`.

It opens a shell in CONTAINER. If CONTAINER is empty, it shows a prompt that accepts only docker commands.
"""

import contextlib
import os
import re
import secrets
import shlex
import shutil
import signal
import subprocess
import sys

_GROUPS = (
    "compose",
    "config",
    "container",
    "image",
    "network",
    "node",
    "secret",
    "service",
    "stack",
    "swarm",
    "volume",
)
_QUOTED_OR_OPERATOR = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*"|#.*|(?P<operator>[|&;<>]+|\$\(|`)""")


def main(node: str, container: str, session: str = "") -> None:
    """Open a shell in ``container``, or prompt for docker commands for ``node`` if ``container`` is empty.

    stdin must be a pty, which becomes the controlling terminal.
    """
    os.login_tty(0)
    if (docker := shutil.which("docker")) is None:
        sys.exit("The docker command is not installed where this page is served.")
    if container:
        os.execv(docker, ["docker", "exec", "-it", "--", container, "sh"])  # noqa: S606 - no shell of this machine
    with contextlib.suppress(ImportError):
        import readline  # noqa: F401 - enables line editing and history in input()
    while True:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        try:
            line = input(f"{node}$ ")
            words = shlex.split(line, comments=True)
        except (KeyboardInterrupt, ValueError) as error:
            print(error)
            continue
        except EOFError:
            return
        if words == ["exit"]:
            return
        if operator := _shell_operator_in(line):
            print(
                f'This is no shell: it has no pipes or redirections, so "{operator}" does not work. '
                f"Use a terminal of your own, whose docker commands go to {node}.",
                flush=True,
            )
        elif words[:1] == ["docker"]:
            signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C is for the command
            marked = {**os.environ, "SHOAL_TRACE": f"{session}.{secrets.token_hex(4)}.{_title_of(words)}"}
            subprocess.run([docker, *words[1:]], env=marked, check=False)  # noqa: S603 - no shell
        elif words:
            print("Only docker commands run here, such as: docker ps", flush=True)


def _title_of(words: list[str]) -> str:
    """Return the name of a docker command for a trace, without its arguments, which may be secret."""
    names = words[: 3 if words[1:] and words[1] in _GROUPS else 2]
    return "_".join(name for name in names if re.fullmatch(r"[a-z]{1,12}", name))


def _shell_operator_in(line: str) -> str:
    """Return the first operator of a shell outside quotes and comments, such as "|"; or ""."""
    for part in _QUOTED_OR_OPERATOR.finditer(line):
        if part["operator"]:
            return part["operator"]
    return ""


if __name__ == "__main__":
    main(*sys.argv[1:])
