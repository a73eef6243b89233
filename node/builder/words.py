"""Variable expansion and quote removal for the arguments of Dockerfile instructions.

Source: the Dockerfile reference, "Environment replacement".
"""

import re
from collections.abc import Mapping

from ..model.pattern import matches_glob
from .dockerfile import InstructionError

CHARACTERS_MAX = 1 << 20
DEPTH_MAX = 20
TRIMMED_CHARACTERS_MAX = 4096
_NAME = re.compile(r"\d+|[-@*#?$!]|\w+")
"""As in a shell, digits and the special parameters are names of their own: $1x is ${1}x, and $$ is unset."""
_OPERATOR = re.compile(r"\}|:?[-+?]|##?|%%?")


def expand_variables_and_quotes(
    text: str, variables: Mapping[str, str], escape: str = "\\", *, has_quotes: bool = True
) -> str:
    """Expand the variables in ``text`` and remove its quotes. Raises InstructionError.

    >>> expand_variables_and_quotes('"${NAME:-nobody} lives in $HOME"', {"HOME": "/root"})
    'nobody lives in /root'
    """
    return _WordExpander(text, variables, escape).expand_until("", 0, is_quoted=not has_quotes)


class _WordExpander:
    def __init__(self, text: str, variables: Mapping[str, str], escape: str) -> None:
        self._text, self._variables, self._escape = text, variables, escape
        self._at = 0

    def expand_until(self, end: str, depth: int, *, is_quoted: bool = False) -> str:
        """Consume the text up to the character ``end``, and return it with its variables expanded.

        If ``end`` is "", all remaining text is consumed.
        """
        begun, result = self._at, ""
        while (character := self._next_character()) != end:
            if not character:
                raise InstructionError(f"expected a closing {end}", self._text[begun - 1 :].split()[0])
            if end == "'":
                result += character
            elif character == "$":
                result += self._expand_variable(depth)
            elif character == self._escape:
                following = self._next_character()
                result += (
                    character + following
                    if is_quoted and following not in ("$", end, character)
                    else following
                )
            elif character in "\"'" and not is_quoted:
                result += self.expand_until(character, depth, is_quoted=True)
            else:
                result += character
            if len(result) > CHARACTERS_MAX:
                raise InstructionError(
                    f"expected at most {CHARACTERS_MAX} characters with the values of variables"
                )
        return result

    def _next_character(self) -> str:
        self._at += 1
        return self._text[self._at - 1 : self._at]

    def _consume_pattern(self, pattern: re.Pattern[str]) -> str:
        found = pattern.match(self._text, self._at)
        self._at = found.end() if found else self._at
        return found[0] if found else ""

    def _expand_variable(self, depth: int) -> str:
        if not self._text.startswith("{", self._at):
            return self._variables.get(name, "") if (name := self._consume_pattern(_NAME)) else "$"
        self._next_character()
        name, operator = self._consume_pattern(_NAME), self._consume_pattern(_OPERATOR)
        if not name or not operator or depth > DEPTH_MAX:
            raise InstructionError("expected ${NAME}, or one of :- :+ :? # % after the name", f"${{{name}")
        value = self._variables.get(name, "")
        if operator == "}":
            return value
        word = self.expand_until("}", depth + 1)
        if operator[0] in "#%":
            return _trim_by_pattern(value, operator, word)
        is_set = bool(value) if operator[0] == ":" else name in self._variables
        if operator[-1] == "+":
            return word if is_set else ""
        if operator[-1] == "?" and not is_set:
            raise InstructionError(f"{name}: {word or 'expected a value'}", f"${{{name}")
        return value if is_set else word


def _trim_by_pattern(value: str, operator: str, pattern: str) -> str:
    """Evaluate the shell expansions ${VAR#pattern}, ${VAR##pattern}, ${VAR%pattern} and ${VAR%%pattern}.

    # removes the shortest matching prefix of ``value``, and ## the longest. % and %% remove a suffix
    likewise.
    """
    if len(value) > TRIMMED_CHARACTERS_MAX:
        raise InstructionError(
            f"expected at most {TRIMMED_CHARACTERS_MAX} characters before {operator}", operator
        )
    cuts = range(len(value) + 1)
    if operator not in ("#", "%%"):
        cuts = cuts[::-1]
    for cut in cuts:
        removed, left = (value[:cut], value[cut:]) if operator[0] == "#" else (value[cut:], value[:cut])
        if matches_glob(pattern.replace("*", "***"), removed):
            return left
    return value
