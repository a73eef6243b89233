"""Executes templates (Go: text/template/exec.go, with the option missingkey=error).

A template runs on the node's event loop, so its number of steps, output size and nesting depth are limited.
"""

import contextlib
from collections import ChainMap
from collections.abc import Iterable, Iterator, Mapping, Sequence

from .functions import BUILT_IN, TemplateFunction
from .parser import (
    DEPTH_MAX,
    TOO_DEEP,
    Command,
    ControlAction,
    Nodes,
    Operand,
    Parser,
    Pipeline,
    format_command,
)
from .printing import format_default, go_quote
from .tokens import TemplateError
from .values import TEXT_MAX, TOO_LONG, Struct, Value, to_bytes, type_name

STEPS_MAX = 200_000
"""The most steps (operands and loop iterations) that one runner may take: about a second of work."""
STEP_CHARACTERS = 32
"""How many characters of a function's arguments or result count as one step."""
NO_VALUE = "<no value>"

Variables = ChainMap[str, Value]


class TemplateRunner:
    """Executes Go templates against a fixed set of data and functions.

    ``name`` is the template name that error messages show.
    """

    def __init__(self, name: str, data: Struct, functions: Mapping[str, TemplateFunction]) -> None:
        self._name = name
        self._data = data
        self._functions = {**BUILT_IN, **functions}
        self._defined: Mapping[str, Nodes] = {}
        self._output: list[str] = []
        self._steps = self._length = self._depth = 0
        self._place = 0, ""
        """The offset and text of the expression that is being executed."""

    def render_template(self, text: str) -> str:
        """Execute the Go template ``text``, and return its output. Raises ValueError with Go's message."""
        if "{{" not in text:
            return text
        try:
            parser = Parser(text, self._functions)
            nodes = parser.parse()
            self._defined, self._output, self._depth = parser.defined, [], 0
            self._place = 0, "."
            self._run_nodes(nodes, self._data, ChainMap({"$": self._data}))
        except TemplateError as error:
            before = text[: error.at]
            place = f"{self._name}:{before.count(chr(10)) + 1}"
            if error.node:
                column = len(to_bytes(before.rpartition("\n")[2]))
                place += f":{column}: executing {go_quote(self._name)} at <{error.node}>"
            raise ValueError(f"template: {place}: {error}") from None
        return "".join(self._output)

    def _error_at_current_position(self, message: str) -> TemplateError:
        return TemplateError(message, *self._place)

    def _count_steps_toward_limit(self, steps: int = 1) -> None:
        self._steps += steps
        if self._steps > STEPS_MAX:
            raise self._error_at_current_position(f"the templates take more than {STEPS_MAX} steps")

    @contextlib.contextmanager
    def _enter_nesting_level(self) -> Iterator[None]:
        self._depth += 1
        if self._depth > DEPTH_MAX:
            raise self._error_at_current_position(TOO_DEEP)
        yield
        self._depth -= 1

    def _write(self, text: str) -> None:
        self._length += len(text)
        if self._length > TEXT_MAX:
            raise self._error_at_current_position(TOO_LONG)
        self._output.append(text)

    def _run_nodes(self, nodes: Nodes, dot: Value, variables: Variables) -> str:
        """Execute a sequence of nodes of a template's syntax tree.

        Return "break" or "continue" if such an action cut the sequence short, and "" otherwise.
        """
        for node in nodes:
            self._count_steps_toward_limit()
            if isinstance(node, str):
                self._write(node)
            elif isinstance(node, Pipeline):
                value = self._evaluate_pipeline(node, dot, variables)
                if not node.variables:
                    self._write(NO_VALUE if value is None else format_default(value))
            else:
                with self._enter_nesting_level():
                    jump = self._run_control(node, dot, variables)
                if jump:
                    return jump
        return ""

    def _run_control(self, node: ControlAction, dot: Value, variables: Variables) -> str:
        if node.keyword == "template":
            self._place = node.at, f"{{{{template {go_quote(node.name)}}}}}"
            if node.name not in self._defined:
                raise self._error_at_current_position(f"template {go_quote(node.name)} not defined")
            dot = self._evaluate_pipeline(node.pipeline, dot, variables) if node.pipeline else None
            return self._run_nodes(self._defined[node.name], dot, ChainMap({"$": dot}))
        if node.pipeline is None:
            return node.keyword
        variables = variables.new_child()
        value = self._evaluate_pipeline(node.pipeline, dot, variables)
        if node.keyword != "range":
            inner = value if value and node.keyword == "with" else dot
            return self._run_nodes(node.body if value else node.otherwise, inner, variables)
        is_empty, names = True, node.pipeline.variables
        for pair in self._range_items(value, len(names)):
            is_empty = False
            self._count_steps_toward_limit()
            for name, part in zip(reversed(names), reversed(pair), strict=False):
                self._scope_of_variable(name, variables)[name] = part
            if self._run_nodes(node.body, pair[1], variables.new_child()) == "break":
                break
        return self._run_nodes(node.otherwise, dot, variables) if is_empty else ""

    def _range_items(self, value: Value, names: int) -> Iterable[tuple[Value, Value]]:
        """Return the (key, element) pairs of ``value`` over which a `range` action iterates.

        ``names`` is the number of loop variables that the action declares.
        """
        if isinstance(value, Mapping):
            self._count_steps_toward_limit(len(value))
            return sorted(value.items())
        if isinstance(value, int) and not isinstance(value, bool):
            if names > 1:
                raise self._error_at_current_position(
                    f"can't use {value} to iterate over more than one variable"
                )
            return enumerate(range(value))
        if value is not None:
            raise self._error_at_current_position(f"range can't iterate over {format_default(value)}")
        return ()

    def _scope_of_variable(self, name: str, variables: Variables) -> dict[str, Value]:
        """Return the innermost scope in which the template variable ``name`` is defined."""
        for scope in variables.maps:
            if name in scope and isinstance(scope, dict):
                return scope
        raise self._error_at_current_position(f"undefined variable: {name}")

    def _evaluate_pipeline(self, pipeline: Pipeline, dot: Value, variables: Variables) -> Value:
        piped: tuple[Value, ...] = ()
        for command in pipeline.commands:
            self._place = command[0].at, command[0].text
            if command[0].text == "nil":
                raise self._error_at_current_position("nil is not a command")
            piped = (self._evaluate_command(command, piped, dot, variables),)
        for name in pipeline.variables:
            (variables if pipeline.declares else self._scope_of_variable(name, variables))[name] = piped[0]
        return piped[0]

    def _evaluate_command(
        self, command: Command, piped: Sequence[Value], dot: Value, variables: Variables
    ) -> Value:
        first = command[0]
        self._count_steps_toward_limit(1 + len(first.fields))
        self._place = first.at, first.text
        if first.kind == "function" and not first.fields:
            return self._call_function(command, piped, dot, variables)
        if first.pipeline is not None:
            with self._enter_nesting_level():
                value = self._evaluate_pipeline(first.pipeline, dot, variables)
        elif first.kind == "function":
            value = self._call_function((first,), (), dot, variables)
        elif first.kind == "variable":
            value = self._scope_of_variable(first.name, variables)[first.name]
        else:
            value = dot if first.kind == "dot" else first.constant
        value = self._select_fields(value, first)
        if (len(command) > 1 or piped) and first.fields:
            raise self._error_at_current_position(
                f"{first.fields[-1]} has arguments but cannot be invoked as function"
            )
        if len(command) > 1 or piped:
            raise self._error_at_current_position(f"can't give argument to non-function {first.text}")
        return value

    def _select_fields(self, value: Value, operand: Operand) -> Value:
        for name in operand.fields:
            fields = value.fields if isinstance(value, Struct) else value
            if value is None:
                raise self._error_at_current_position(f"nil data; no entry for key {go_quote(name)}")
            if isinstance(fields, Mapping) and name in fields:
                value = fields[name]
            elif isinstance(value, Mapping):
                raise self._error_at_current_position(f"map has no entry for key {go_quote(name)}")
            else:
                raise self._error_at_current_position(
                    f"can't evaluate field {name} in type {type_name(value)}"
                )
        return value

    def _call_function(
        self, command: Command, piped: Sequence[Value], dot: Value, variables: Variables
    ) -> Value:
        name, count = command[0].name, len(command) - 1 + len(piped)
        function = self._functions[name]
        if count < function.required or (count > function.required and not function.is_variadic):
            wanted = f"{'at least ' if function.is_variadic else ''}{function.required}"
            raise self._error_at_current_position(
                f"wrong number of args for {name}: want {wanted} got {count}"
            )
        arguments: list[Value] = []
        for operand in (*command[1:], *[None] * len(piped)):
            value = piped[0] if operand is None else self._evaluate_command((operand,), (), dot, variables)
            if not isinstance(value, str) and (function.strings is None or len(arguments) < function.strings):
                if operand is not None and operand.kind == "constant":
                    raise self._error_at_current_position(f"expected string; found {operand.text}")
                raise self._error_at_current_position(
                    f"wrong type for value; expected string; got {type_name(value)}"
                )
            self._count_steps_toward_limit(len(format_default(value)) // STEP_CHARACTERS)
            arguments.append(value)
            if name == ("or" if value else "and"):
                break
        try:
            result = function.call(*arguments)
        except ValueError as error:
            raise TemplateError(
                f"error calling {name}: {error}", command[0].at, format_command(command)
            ) from None
        self._count_steps_toward_limit(len(result) // STEP_CHARACTERS if isinstance(result, str) else 0)
        return result
