"""Reads a Compose project, checks it, and finds the variables that it takes from the environment."""

import json
import os
import re
import subprocess
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from shoal.docker.compose.hooks import without_inherited_keys
from shoal.docker.compose.idle import ALL_PROFILES
from shoal.docker.compose.program import compose_binary, secrets
from shoal.docker.compose.program.builds import with_prebuilt_images
from shoal.docker.compose.program.project_files import (
    COMPOSE_VARIABLES,
    compose_command,
    describe_compose_error,
    locate_project,
    run_compose_config,
)
from shoal.docker.compose.program.refusals import describe_unsupported_keys
from shoal.docker.compose.program.variable_files import describe_unset_variables, with_values_of_variables
from shoal.docker.compose.program.warnings import (
    parse_compose_warnings,
)
from shoal.system.masking.known import known_secrets
from shoal.system.masking.written import safe_to_show
from shoal.testbed.interface import Unsupported

VARIABLE = re.compile(r"\$\$|\$\{?(\w+)")


class InvalidComposeProject(Unsupported):
    """Raised for a mistake in the Compose project itself, rather than in the machine or its environment."""


def _parse_compose_config(done: subprocess.CompletedProcess[str]) -> Mapping[str, Any] | None:
    """Return the project that `docker compose config` has printed; None if it has printed anything else."""
    try:
        model = json.loads(done.stdout)
    except ValueError:
        return None
    if not (isinstance(model, dict) and isinstance(model.get("services"), dict)):
        return None
    for service in model["services"].values():
        for key, devices in service.get("blkio_config", {}).items():
            if isinstance(devices, list):  # Compose prints "Path" and "Rate", and refuses to read those
                lowered = [{name.lower(): value for name, value in device.items()} for device in devices]
                service["blkio_config"][key] = lowered
    return model


def _as_paths(files: Path | Sequence[Path]) -> tuple[Path, ...]:
    return (files,) if isinstance(files, Path) else tuple(files)


def read_model(
    file: Path | Sequence[Path],
    warn: Callable[[str], None] = lambda _: None,
    *,
    variables: Mapping[str, str] | None = None,
) -> Mapping[str, Any]:
    """Return `docker compose config`, with variables, profiles and includes resolved. Raises Unsupported.

    From then on, reports mask the project's secrets.
    """
    paths = _as_paths(file)
    secrets.learn_unparsed_env_files(paths)
    done, named = run_compose_config(paths, variables=variables), ", ".join(map(str, paths))
    written = locate_project(paths).read_compose_files()
    if done.returncode:
        depends_on_caller = "required variable" in done.stderr or "env file" in done.stderr
        error = Unsupported if depends_on_caller else InvalidComposeProject
        raise error(f"Compose cannot read {named}: {describe_compose_error(done.stderr, written)}")
    for warning in parse_compose_warnings(done.stderr):
        if ": deploy." not in warning:  # Shoal honors some of these keys, and warns of the rest itself
            warn(safe_to_show(warning, written))
    if (model := _parse_compose_config(done)) is None:
        raise Unsupported(
            f"{' '.join(compose_command())} config prints no project in JSON for {named}. "
            f"If that file has services, use another Compose: {compose_binary.install_instructions()}"
        )
    # Tests on this machine may use the secrets of a service that does not start.
    whole = secrets.read_all_profiles(paths, variables or {}, warn) or model
    secrets.learn_project_secrets(paths, whole, variables or {}, warn)
    model, whole = (with_prebuilt_images(without_inherited_keys(one)) for one in (model, whole))
    if reason := next(describe_unsupported_keys(model), None):
        raise InvalidComposeProject(f"{named}: {reason}")
    model, whole = (with_values_of_variables(one, paths, variables or {}) for one in (model, whole))
    if reason := next(describe_unset_variables(model), None):
        raise Unsupported(f"{named}: {reason}")
    return model if whole == model else {**model, ALL_PROFILES: whole}


def project_env_var_assignments(file: Path | Sequence[Path]) -> list[str]:
    """Return NAME=VALUE, quoted for a shell, for each environment variable that a Compose project uses.

    Reports and CI logs show the result, so a value is written as "$NAME" unless it is plainly harmless.
    """
    done = run_compose_config(_as_paths(file), "--no-interpolate")
    model = _parse_compose_config(done)  # older ones fail with --no-interpolate
    text = done.stdout if model else locate_project(_as_paths(file)).read_compose_files()
    names = {*COMPOSE_VARIABLES, *VARIABLE.findall(text)}
    if model:
        names.update(secret.get("environment", "") for secret in model.get("secrets", {}).values() if secret)
        for service in model["services"].values():
            for entries in filter(None, (service.get("environment"), service.get("build", {}).get("args"))):
                names.update(name for name in entries if isinstance(entries, list) or entries[name] is None)
    return [known_secrets.shell_assignment(name) for name in sorted(os.environ.keys() & names)]
