"""Writes the commands `docker`, `docker-compose` and `sudo` that come first on the PATH of the tests.

They undo the variables, and refuse the options, with which a script would leave the project's engine. They
turn BuildKit off, and lend Shoal's Compose to a user who has none.
"""

import os
import shlex
import shutil
from pathlib import Path

from shoal.docker.compose.program.compose_binary import PLUGIN
from shoal.docker.compose.program.project_files import compose_command
from shoal.docker.environment import CLIENT_VARIABLES

OTHER_ENGINE, REFUSALS_FILE = "option", "refusals"
"""That file gets a line with this word for each refused option, since scripts hide errors."""
_UNSET = ("DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH")
_REFUSE_OTHER_ENGINES = """is_value=
for word; do
    case $is_value$word in
    -H*|--host|--host=*|-c*|--context|--context=*)
        echo "Shoal refuses docker $word, because it leads away from the project: leave it out" >&2
        echo "$refusal ${word%%[=:]*}" >>"$refusals"
        exit 125;;
    --config|-l|--log-level|--tlscacert|--tlscert|--tlskey) is_value=value;;
    -*|value*) is_value=;;
    *) break;;
    esac
done"""
"""Reads the options before the docker command's first word."""
_SKIP_SUDO = """[ "$1" = -E ] || [ "$1" = -n ] && case $2 in docker|docker-compose) shift;; esac
case $1 in docker|docker-compose) exec "$@";; esac"""
"""sudo would drop the variables and the PATH. The project's engine needs no root."""


def variables_for_engine(socket: Path) -> dict[str, str]:
    """Return the variables that lead the docker command and the Docker SDKs to a socket."""
    return {
        "DOCKER_HOST": f"unix://{socket}",
        **CLIENT_VARIABLES,
        "COMPOSE_BAKE": "false",
        "TESTCONTAINERS_RYUK_DISABLED": "true",  # Shoal removes their containers itself
        **dict.fromkeys(os.environ.keys() & _UNSET, ""),
    }


def write_commands(folder: Path, socket: Path) -> dict[str, str]:
    """Write the commands into a folder, and return all variables for the tests. Raises OSError."""
    variables, compose = variables_for_engine(socket), compose_command()
    start = ["#!/bin/sh", *(f"export {name}={shlex.quote(value)}" for name, value in variables.items())]
    start.append(f"unset {' '.join(_UNSET)}")
    run_compose = f'exec {shlex.join([shutil.which(compose[0]) or compose[0], *compose[1:]])} "$@"'
    scripts = {"docker-compose": [run_compose]}
    if docker := shutil.which("docker"):
        lending = [] if compose == PLUGIN else [f'if [ "$1" = compose ]; then shift; {run_compose}; fi']
        logging = f"refusal={OTHER_ENGINE} refusals={shlex.quote(str(socket.with_name(REFUSALS_FILE)))}"
        scripts["docker"] = [logging, _REFUSE_OTHER_ENGINES, *lending, f'exec {shlex.quote(docker)} "$@"']
    if sudo := shutil.which("sudo"):
        scripts["sudo"] = [_SKIP_SUDO, f'exec {shlex.quote(sudo)} "$@"']
    folder.mkdir(mode=0o700, exist_ok=True)
    for name, lines in scripts.items():
        (folder / name).write_text("\n".join([*start, *lines, ""]))
        (folder / name).chmod(0o700)
    return {**variables, "PATH": f"{folder}{os.pathsep}{os.environ.get('PATH', os.defpath)}"}
