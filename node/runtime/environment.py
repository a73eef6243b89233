"""Computes the environment variables of a container's programs, for stubs and real programs alike."""

from collections.abc import Sequence

from ..model.container import ExecSpec


def merge_environment(variables: Sequence[str], home: str) -> list[str]:
    """Merge NAME=value variables: the last value wins, and a name without "=" removes the variable.

    HOME is added at the end if it is missing.
    """
    values: dict[str, str] = {}
    for text in variables:
        name, equals, value = text.partition("=")
        if equals:
            values[name] = value
        else:
            values.pop(name, None)
    values.setdefault("HOME", home)
    return [f"{name}={value}" for name, value in values.items()]


def environment_for_exec(main: Sequence[str], main_home: str, spec: ExecSpec, home: str) -> list[str]:
    """Return the variables of a `docker exec` command, given those of the container's main program.

    HOME follows the command's user, unless the image or `docker run` has chosen another one.
    """
    inherited = [variable for variable in main if variable != f"HOME={main_home}"]
    terminal = ["TERM=xterm"] if spec.tty else []
    return merge_environment([*inherited, *terminal, *spec.environment], home)
