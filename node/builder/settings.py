"""The instructions that change an image's configuration rather than its files: ENV, CMD, EXPOSE ..."""

import itertools
import posixpath
import re
from collections.abc import Callable, Iterator, Sequence

from msgspec.structs import replace

from ..errors import InvalidParameter
from ..model.image import Healthcheck, ImageConfig
from ..model.times import parse_go_duration
from ..runtime.signals import parse_signal
from .dockerfile import DockerfileError, Instruction, InstructionError, arguments_with_heredocs, parse
from .words import expand_variables_and_quotes

Expand = Callable[[str], str]
"""A function that expands the variables in a word."""

DEFAULT_SHELL = ("/bin/sh", "-c")
PORTS_MAX = 16_384
"""The limit for one EXPOSE. Many more would exceed the size limit of an image's configuration."""
_PORTS = re.compile(r"(?:[0-9]+:)?([0-9]{1,5})(?:-([0-9]{1,5}))?(?:/(tcp|udp|sctp))?")


def image_environment(config: ImageConfig) -> dict[str, str]:
    """Return an image's environment variables as a map from name to value."""
    return dict(text.partition("=")[::2] for text in config.environment)


def instruction_argv(instruction: Instruction, config: ImageConfig) -> tuple[str, ...]:
    """Return the argv for a RUN, CMD or ENTRYPOINT instruction.

    A JSON array (exec form) is used unchanged. Plain text (shell form) is passed to the image's shell.
    """
    listed = instruction.exec_form
    return (
        listed
        if listed is not None
        else (*(config.shell or DEFAULT_SHELL), arguments_with_heredocs(instruction))
    )


def absolute_path(path: str, config: ImageConfig) -> str:
    """Resolve a path against the image's working directory."""
    return "/" + posixpath.normpath(posixpath.join("/", config.working_directory, path)).lstrip("/")


def apply_instruction(config: ImageConfig, instruction: Instruction, value_of: Expand) -> ImageConfig:
    """Apply a Dockerfile instruction such as ENV or CMD to an image configuration, and return the result.

    Raises InstructionError if the instruction is invalid.
    """
    match instruction.verb:
        case "ENV":
            variables = image_environment(config) | dict(_parse_assignments(instruction, value_of))
            return replace(config, environment=tuple(f"{name}={value}" for name, value in variables.items()))
        case "LABEL":
            return replace(config, labels=config.labels | dict(_parse_assignments(instruction, value_of)))
        case "CMD":
            return replace(config, command=instruction_argv(instruction, config))
        case "ENTRYPOINT":
            return replace(config, entrypoint=instruction_argv(instruction, config))
        case "EXPOSE":
            ports = [*itertools.islice(_parse_ports(value_of(instruction.rest).split()), PORTS_MAX + 1)]
            if len(ports) > PORTS_MAX:
                raise InstructionError(f"expected at most {PORTS_MAX} ports", instruction.rest)
            return replace(config, exposed_ports=config.exposed_ports | {port: {} for port in ports})
        case "VOLUME":
            paths = [value_of(word) for word in instruction.exec_form or instruction.argument_words]
            if not all(paths):
                raise InstructionError("expected a path that is not empty", instruction.rest)
            return replace(config, volumes=config.volumes | {path: {} for path in paths})
        case "USER":
            return replace(config, user=value_of(instruction.rest))
        case "WORKDIR":
            return replace(config, working_directory=absolute_path(value_of(instruction.rest), config))
        case "STOPSIGNAL":
            return replace(config, stop_signal=_validate_signal(value_of(instruction.rest)))
        case "SHELL":
            if not instruction.exec_form:
                raise InstructionError('expected a list, such as ["/bin/bash", "-c"]', instruction.rest)
            return replace(config, shell=instruction.exec_form)
        case "HEALTHCHECK":
            return replace(config, healthcheck=_parse_healthcheck(instruction))
        case "ONBUILD":
            parse_onbuild_trigger(arguments_with_heredocs(instruction))
            return replace(config, on_build=(*config.on_build, arguments_with_heredocs(instruction)))
    raise InstructionError(f"{instruction.verb} is not a valid change command")


def apply_dockerfile_changes(config: ImageConfig, changes: Sequence[str]) -> ImageConfig:
    """Apply the Dockerfile instructions in ``changes`` to an image configuration, and return the result.

    This implements `--change` of `docker commit` and `docker import`. Raises InvalidParameter.
    """
    for instruction in parse("\n".join(changes)):
        variables = image_environment(config)
        config = apply_instruction(
            config,
            instruction,
            lambda word: expand_variables_and_quotes(word, variables),  # noqa: B023 - used at once
        )
    return config


def parse_onbuild_trigger(text: str) -> Instruction:
    """Parse the instruction that follows ONBUILD. Raises InstructionError."""
    try:
        found = parse(text)
    except DockerfileError as error:
        raise InstructionError(f"after ONBUILD: {error.reason}") from None
    if len(found) != 1 or found[0].verb in ("ONBUILD", "FROM", "MAINTAINER"):
        raise InstructionError("expected another instruction after ONBUILD, but not FROM or MAINTAINER")
    return found[0]


def _parse_assignments(instruction: Instruction, value_of: Expand) -> Iterator[tuple[str, str]]:
    first, *others = words = instruction.argument_words
    if "=" not in first and others:  # the old form: NAME and a value with spaces
        words = [f"{first}={instruction.rest.removeprefix(first).lstrip()}"]
    for word in words:
        name, equals, value = word.partition("=")
        if not equals or not value_of(name):
            raise InstructionError(f'expected NAME=VALUE, not "{word}"', word)
        yield value_of(name), value_of(value)


def _parse_ports(words: Sequence[str]) -> Iterator[str]:
    for word in words:
        found = _PORTS.fullmatch(word.lower())
        if found is None or not 0 < int(found[1]) <= int(found[2] or found[1]) < 65536:
            raise InstructionError(f'expected a port such as 80, 53/udp or 8000-8010, not "{word}"', word)
        for number in range(int(found[1]), int(found[2] or found[1]) + 1):
            yield f"{number}/{found[3] or 'tcp'}"


def _validate_signal(name: str) -> str:
    try:
        parse_signal(name)
    except InvalidParameter:
        raise InstructionError(f'expected a signal such as SIGTERM, not "{name}"', name) from None
    return name


def _parse_healthcheck(instruction: Instruction) -> Healthcheck:
    kind, *command = instruction.rest.split(maxsplit=1)
    if kind.upper() == "NONE" and not command:
        return Healthcheck(("NONE",))
    if kind.upper() != "CMD" or not command:
        raise InstructionError("expected CMD and a command, or NONE", kind)
    listed = Instruction((), "CMD", rest=command[0]).exec_form
    numbers = {
        name.replace("-", "_"): _parse_healthcheck_flag(name, text) for name, text in instruction.flags
    }
    return Healthcheck(("CMD", *listed) if listed else ("CMD-SHELL", command[0]), **numbers)


def _parse_healthcheck_flag(flag: str, text: str) -> int:
    """Parse a HEALTHCHECK flag: the number of retries, or a duration in nanoseconds."""
    if flag == "retries" or text == "0":
        if not re.fullmatch("[0-9]{1,9}", text):
            raise InstructionError(f'expected a number, not "{text}"', f"--{flag}")
        return int(text)
    duration_ns = parse_go_duration(text or "0s")
    if duration_ns is None or duration_ns >= 1 << 63:  # clients read it as an int64
        raise InstructionError(f'expected a duration such as 30s or 1m30s, not "{text}"', f"--{flag}")
    return duration_ns
