"""What a step of a build gets, and what it returns."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass

from ..images.content import BuildFiles, Folder
from ..model.image import ImageFiles, ImageRecord, Layer
from .dockerfile import Instruction, InstructionError
from .settings import variables_of
from .words import expand


@dataclass(frozen=True, slots=True)
class StepContext:
    """An instruction, and all that it can use."""

    instruction: Instruction
    image: ImageRecord
    """The result of the step before."""
    arguments: Mapping[str, str]
    """The variables of ARG."""
    files: BuildFiles
    source: Callable[[str], Awaitable[Folder | ImageFiles]]
    """Finds the stage or image that `--from` names; for "", the build context."""

    @property
    def variables(self) -> dict[str, str]:
        """Those of ARG and ENV."""
        return {**self.arguments, **variables_of(self.image.config)}

    def value_of(self, word: str) -> str:
        """Replace the variables in a word. Raises InstructionError."""
        return expand(word, self.variables, self.instruction.escape)

    def flag(self, name: str) -> str:
        """The value of a flag; "" if it is not given."""
        return self.value_of(dict(self.instruction.flags).get(name, ""))


@dataclass(frozen=True, slots=True)
class Work:
    """How to make the layer of a step, unless the cache has it."""

    inputs: object = None
    """What the layer depends on, beside the instruction and the image before it."""
    make: Callable[[], Awaitable[Layer | None]] | None = None


def mode_of(text: str) -> int:
    """Read the permissions of a file. Raises InstructionError."""
    if not re.fullmatch("0?[0-7]{1,4}", text):
        raise InstructionError(f'expected permissions as a number such as 755, not "{text}"', text)
    return int(text, 8)
