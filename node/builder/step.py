"""The types that describe one step of an image build: its inputs, and how to create its layer."""

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass

from ..images.content import BuildFileManager, Folder, Notify
from ..model.image import ImageBaseAndLayers, ImageRecord, Layer
from ..runtime import catalogue
from .dockerfile import Instruction, InstructionError, parse_boolean_option
from .settings import image_environment
from .words import expand_variables_and_quotes


@dataclass(frozen=True, slots=True)
class BuildStepInputs:
    """The inputs of one build step: its Dockerfile instruction, the image so far, variables and files."""

    instruction: Instruction
    image: ImageRecord
    """The image produced by the previous step."""
    arguments: Mapping[str, str]
    """The variables of ARG."""
    files: BuildFileManager
    source: Callable[[str], Awaitable[Folder | ImageBaseAndLayers]]
    """Finds the stage or image that `--from` names; for "", the build context."""
    log: Notify

    @property
    def arg_and_env_variables(self) -> dict[str, str]:
        """The variables that this build step can use. An ENV overrides an ARG of the same name."""
        # The built-in python sets no PATH, which depends on the machine. `ENV PATH=/app:$PATH` needs one.
        default = {"PATH": catalogue.PATH.removeprefix("PATH=")}
        return {**default, **self.arguments, **image_environment(self.image.container_defaults)}

    def value_of(self, word: str) -> str:
        """Expand the ARG and ENV variables in an argument of a Dockerfile instruction, and remove quotes.

        Raises InstructionError if the argument is malformed.
        """
        return expand_variables_and_quotes(word, self.arg_and_env_variables, self.instruction.escape)

    def flag_value(self, name: str) -> str:
        """Return the value of an instruction's flag, such as `--chown`, with variables expanded.

        Returns "" if the instruction does not have the flag.
        """
        return self.value_of(dict(self.instruction.flags).get(name, ""))

    def flag_values(self, name: str) -> list[str]:
        """Return the expanded values of a flag that may be repeated."""
        return [self.value_of(value) for flag, value in self.instruction.flags if flag == name]

    def boolean_flag(self, name: str) -> bool:
        """Return whether a boolean flag is on. Raises InstructionError."""
        return any(parse_boolean_option(f"--{name}", value or "true") for value in self.flag_values(name))


@dataclass(frozen=True, slots=True)
class PreparedBuildStep:
    """A Dockerfile step that is ready to be looked up in the build cache, but has not run yet.

    On a cache miss, the builder calls ``make`` to create the step's layer.
    """

    inputs: object = None
    """The part of the cache key that the step adds to the instruction and the parent image."""
    make: Callable[[], Awaitable[Layer | None]] | None = None


def parse_file_mode(text: str) -> int:
    """Parse an octal file mode. Raises InstructionError."""
    if not re.fullmatch("0?[0-7]{1,4}", text):
        raise InstructionError(f'expected permissions as a number such as 755, not "{text}"', text)
    return int(text, 8)
