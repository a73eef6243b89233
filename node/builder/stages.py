"""Groups instructions into build stages, and validates them before the first step runs."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from ..errors import InvalidParameter
from ..model.image import ImageConfig
from . import settings
from .copying import source_and_destination_paths
from .dockerfile import Instruction, InstructionError
from .mounts import UnsupportedMount, parse_mount_flags
from .words import expand_variables_and_quotes

STAGES_MAX = 100


@dataclass(frozen=True, slots=True)
class Stage:
    """A build stage: a FROM instruction and all instructions up to the next FROM."""

    first: Instruction
    base: str
    name: str
    platform: str
    instructions: list[Instruction] = field(default_factory=list)
    arguments: dict[str, str] = field(default_factory=dict)
    """The ARG variables declared so far while building the stage."""


@contextmanager
def add_position_to_errors(instruction: Instruction) -> Iterator[None]:
    """Add the instruction's line and column to any InstructionError raised in the block."""
    try:
        yield
    except InstructionError as error:
        raise instruction.add_position_to_error(error) from None


def evaluate_arg_instruction(
    instruction: Instruction, known: Mapping[str, str], given: Mapping[str, str], outer: Mapping[str, str]
) -> dict[str, str]:
    """Return the names and values of the variables that an ARG instruction declares.

    A value passed with `--build-arg`, in ``given``, takes precedence over the instruction's default. If there
    is neither, the value comes from ``outer``, the ARGs declared before the first FROM.
    """
    found: dict[str, str] = {}
    for word in instruction.argument_words:
        name, equals, default = word.partition("=")
        if not name:
            raise InstructionError("expected a name before =", word)
        if name in given:
            found[name] = given[name]
        elif equals:
            found[name] = expand_variables_and_quotes(default, {**known, **found}, instruction.escape)
        elif name in outer:
            found[name] = outer[name]
    return found


def split_into_stages(
    instructions: Sequence[Instruction], given: Mapping[str, str], architecture: str
) -> tuple[list[Stage], dict[str, str]]:
    """Split a Dockerfile's instructions into build stages. Raises InvalidParameter.

    Returns the stages and the global variables, which include the ARGs declared before the first FROM.
    """
    platform = {"PLATFORM": f"linux/{architecture}", "OS": "linux", "ARCH": architecture, "VARIANT": ""}
    outer = {side + key: value for side in ("BUILD", "TARGET") for key, value in platform.items()}
    stages: list[Stage] = []
    for instruction in instructions:
        with add_position_to_errors(instruction):
            if instruction.verb == "FROM":
                stages.append(_parse_stage(instruction, outer, stages))
            elif stages:
                _check_instruction(instruction)
                stages[-1].instructions.append(instruction)
            elif instruction.verb == "ARG":
                outer |= evaluate_arg_instruction(instruction, outer, given, {})
            else:
                raise InstructionError(f"expected FROM before {instruction.verb}")
    if not stages:
        raise InvalidParameter("the Dockerfile has no FROM: it begins with a line such as FROM alpine")
    return stages, outer


def referenced_stages_and_images(instruction: Instruction) -> list[str]:
    """Return the stages and images that an instruction names in `--from` or `--mount=from=`."""
    with add_position_to_errors(instruction):
        options = (
            parse_mount_flags(instruction, str) if instruction.verb == "RUN" else [dict(instruction.flags)]
        )
    return [option["from"] for option in options if "from" in option]


def _parse_stage(instruction: Instruction, outer: Mapping[str, str], before: Sequence[Stage]) -> Stage:
    base, *rest = instruction.argument_words
    if rest and not re.fullmatch(r"as [a-z][a-z0-9_.-]*", " ".join(rest).lower()):
        raise InstructionError("expected FROM IMAGE, or FROM IMAGE AS NAME", rest[0])
    name = rest[1].lower() if rest else ""
    if name and any(stage.name == name for stage in before):
        raise InstructionError(f"expected a new name: another stage is called {name}", rest[1])
    if len(before) == STAGES_MAX:
        raise InstructionError(f"expected at most {STAGES_MAX} stages")
    if not (image := expand_variables_and_quotes(base, outer, instruction.escape)):
        raise InstructionError(f"{base} is empty: expected an ARG for it before the first FROM", base)
    return Stage(
        instruction,
        image,
        name,
        expand_variables_and_quotes(dict(instruction.flags).get("platform", ""), outer),
    )


def _check_instruction(instruction: Instruction) -> None:
    """Validate a Dockerfile instruction before the build starts. Raises InstructionError.

    Errors that depend on the value of a variable are found only when the instruction runs.
    """
    if instruction.verb in ("COPY", "ADD"):
        source_and_destination_paths(instruction)
    elif instruction.verb == "RUN":
        with suppress(UnsupportedMount):
            parse_mount_flags(instruction, str)
    elif instruction.verb not in ("ARG", "MAINTAINER") and "$" not in instruction.rest:
        settings.apply_instruction(
            ImageConfig(), instruction, lambda word: expand_variables_and_quotes(word, {}, instruction.escape)
        )
