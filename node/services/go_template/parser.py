"""Parses a template into a tree (Go: text/template/parse/parse.go)."""

import contextlib
import re
from collections import ChainMap
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace

from .printing import ESCAPES, go_quote
from .tokens import TemplateError, Token, tokenize
from .values import Value, from_bytes, to_bytes

DEPTH_MAX = 100
"""How deep blocks, parentheses and calls of templates can be nested."""
TOO_DEEP = f"exceeded maximum template depth ({DEPTH_MAX})"
_KEYWORDS = ("block", "break", "continue", "define", "else", "end", "if", "range", "template", "with")
_CONSTANTS: dict[str, Value] = {"true": True, "false": False, "nil": None}
_ESCAPE = re.compile(rb"\\(x[0-9a-fA-F]{2}|[0-3][0-7]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)")
_UNESCAPED = {escape[1]: character for character, escape in ESCAPES.items()} | {'"': '"', "'": "'"}


@dataclass(frozen=True, slots=True)
class Operand:
    """An operand in a Go template: a value such as `$node`, with any fields such as `.Platform.OS`."""

    kind: str
    """"constant", "dot", "variable", "function" or "pipeline"."""
    at: int
    text: str
    constant: Value = None
    name: str = ""
    pipeline: Pipeline | None = None
    fields: tuple[str, ...] = ()


type Command = tuple[Operand, ...]


@dataclass(frozen=True, slots=True)
class Pipeline:
    """A Go template pipeline: commands joined by `|`, and any variables to which the result is assigned."""

    commands: tuple[Command, ...]
    variables: tuple[str, ...] = ()
    declares: bool = True
    """Whether it has `:=` rather than `=`."""


@dataclass(frozen=True, slots=True)
class ControlAction:
    """An action that begins with a keyword: if, with, range, template, break or continue."""

    keyword: str
    at: int
    pipeline: Pipeline | None = None
    body: Nodes = ()
    otherwise: Nodes = ()
    name: str = ""
    """The template to call."""


type Nodes = tuple[str | Pipeline | ControlAction, ...]


def format_command(command: Command) -> str:
    """Convert a parsed template command back to text, for use in error messages."""
    return " ".join(operand.text for operand in command)


class Parser:
    """Parses one Go template into a syntax tree. Syntax errors raise TemplateError.

    ``functions`` holds the names of the functions that the template may call.
    """

    def __init__(self, source: str, functions: Collection[str]) -> None:
        self._tokens = tokenize(source)
        self._token = next(self._tokens)
        self._functions = functions
        self._variables: ChainMap[str, None] = ChainMap({"$": None})
        self._loops = 0
        self._depth = 0
        self.defined: dict[str, Nodes] = {}
        """The templates of `define` and `block`, by name."""

    def parse(self) -> Nodes:
        """Parse the whole template, and return the top-level nodes of its syntax tree."""
        return self._parse_nodes("")[0]

    def _take_token(self, expected: str = "", context: str = "") -> Token:
        token = self._token
        if expected and token.text != expected:
            raise _unexpected_token_error(token, context)
        self._token = next(self._tokens, token)
        return token

    @contextlib.contextmanager
    def _enter_nesting_level(self) -> Iterator[None]:
        self._depth += 1
        if self._depth > DEPTH_MAX:
            raise TemplateError(TOO_DEEP, self._token.at)
        yield
        self._depth -= 1

    def _parse_nodes(self, *ends: str) -> tuple[Nodes, str]:
        """Parse a template's text and actions up to a closing keyword, such as `else` or `end`.

        ``ends`` lists the accepted keywords, where "" stands for the end of the template. Return the syntax
        tree nodes, and the keyword that was found.
        """
        nodes: list[str | Pipeline | ControlAction] = []
        while (token := self._take_token()).kind != "EOF":
            if token.kind == "text":
                nodes.append(token.text)
            elif self._token.text not in _KEYWORDS:
                nodes.append(self._parse_pipeline("command"))
            elif (keyword := self._take_token()).text in ends:
                if keyword.text == "end":
                    self._take_token("}}", "end")
                return tuple(nodes), keyword.text
            else:
                nodes.append(self._parse_control(keyword))
        if "" not in ends:
            raise TemplateError("unexpected EOF", token.at)
        return tuple(nodes), ""

    def _parse_control(self, keyword: Token) -> ControlAction | str:
        if keyword.text in ("if", "with", "range"):
            return self._parse_branch(keyword)
        if keyword.text in ("template", "block") or (keyword.text == "define" and not self._depth):
            return self._parse_named_template(keyword)
        if keyword.text not in ("break", "continue"):
            raise TemplateError(f"unexpected {{{{{keyword.text}}}}}", keyword.at)
        self._take_token("}}", f"{{{{{keyword.text}}}}}")
        if not self._loops:
            raise TemplateError(f"{{{{{keyword.text}}}}} outside {{{{range}}}}", keyword.at)
        return ControlAction(keyword.text, keyword.at)

    def _parse_branch(self, keyword: Token) -> ControlAction:
        is_loop = keyword.text == "range"
        self._variables = self._variables.new_child()
        otherwise: Nodes = ()
        with self._enter_nesting_level():
            pipeline = self._parse_pipeline(keyword.text)
            self._loops += is_loop
            body, end = self._parse_nodes("else", "end")
            self._loops -= is_loop
            if end == "else" and self._token.text == keyword.text and not is_loop:
                otherwise = (self._parse_branch(self._take_token()),)  # `else if` shares the `end`
            elif end == "else":
                self._take_token("}}", "else")
                otherwise = self._parse_nodes("end")[0]
        self._variables = self._variables.parents
        return ControlAction(keyword.text, keyword.at, pipeline, body, otherwise)

    def _parse_named_template(self, keyword: Token) -> ControlAction | str:
        """Parse a `define`, `template` or `block` action. A `block` both defines and calls a template."""
        context, token = f"{keyword.text} clause", self._take_token()
        if token.kind != "string":
            raise _unexpected_token_error(token, context)
        name, pipeline = _parse_string(token), None
        if keyword.text == "define" or (keyword.text == "template" and self._token.kind == "}}"):
            self._take_token("}}", context)
        else:
            pipeline = self._parse_pipeline(context)
        if keyword.text != "template":
            outside = self._variables, self._loops
            self._variables, self._loops = ChainMap({"$": None}), 0
            with self._enter_nesting_level():
                body = self._parse_nodes("end")[0]
            self._variables, self._loops = outside
            if name not in self.defined or _is_blank(self.defined[name]):
                self.defined[name] = body
            elif not _is_blank(body):
                raise TemplateError(f"template: multiple definition of template {go_quote(name)}", token.at)
        return "" if keyword.text == "define" else ControlAction("template", token.at, pipeline, name=name)

    def _parse_pipeline(self, context: str, end: str = "}}") -> Pipeline:
        first = self._take_token()
        names, declares = [], True
        if first.kind == "variable" and self._token.text in (",", ":=", "="):
            names.append(first.text)
            if self._token.text == ",":
                if context != "range":
                    raise TemplateError(f"too many declarations in {context}", self._token.at)
                self._take_token()
                if self._token.kind != "variable":
                    raise TemplateError("range can only initialize variables", self._token.at)
                names.append(self._take_token().text)
            declares = self._token.text != "="
            self._take_token(":=" if declares else "=", context)
            self._variables.update(dict.fromkeys(names))
            first = self._take_token()
        commands: list[Command] = []
        while first.text != end:
            command, after = self._parse_command(first, context)
            if commands and command[0].kind in ("constant", "dot") and not command[0].fields:
                raise TemplateError(f"non executable command in pipeline stage {len(commands) + 1}", first.at)
            commands.append(command)
            first = self._take_token() if after.text == "|" else after
        if not commands:
            raise TemplateError(f"missing value for {context}", first.at)
        return Pipeline(tuple(commands), tuple(names), declares)

    def _parse_command(self, first: Token, context: str) -> tuple[Command, Token]:
        """Parse one command of a template pipeline. Return it and its closing token: `|`, `)` or `}}`."""
        operands = [self._parse_operand(first, context)]
        while (token := self._take_token()).text not in ("|", ")", "}}"):
            if not token.follows_space:
                raise _unexpected_token_error(token, "operand")
            operands.append(self._parse_operand(token, "operand"))
        return tuple(operands), token

    def _parse_operand(self, token: Token, context: str) -> Operand:
        term, fields, at = self._parse_term(token, context), [], self._token.at
        while self._token.kind == "field" and not self._token.follows_space:
            fields.append(self._take_token().text[1:])
        if not fields:
            return term
        if term.kind == "constant" or term.text == ".":
            raise TemplateError(f"unexpected . after term {go_quote(term.text)}", at)
        return replace(term, at=at, text=".".join((term.text, *fields)), fields=(*term.fields, *fields))

    def _parse_term(self, token: Token, context: str) -> Operand:
        kind, text, at = token.kind, token.text, token.at
        if kind == "field" or text == ".":
            return Operand("dot", at, text, fields=(text[1:],) if kind == "field" else ())
        if kind == "variable":
            if text not in self._variables:
                raise TemplateError(f"undefined variable {go_quote(text)}", at)
            return Operand("variable", at, text, name=text)
        if kind in ("string", "character", "number") or text in _CONSTANTS:
            return Operand("constant", at, text, constant=_parse_constant(token))
        if kind == "word" and text not in _KEYWORDS:
            if text not in self._functions:
                raise TemplateError(f"function {go_quote(text)} not defined", at)
            return Operand("function", at, text, name=text)
        if text == "(":
            with self._enter_nesting_level():
                inner = self._parse_pipeline("parenthesized pipeline", ")")
            return Operand(
                "pipeline", at, f"({' | '.join(map(format_command, inner.commands))})", pipeline=inner
            )
        if text == ")" or (text == "}}" and context == "parenthesized pipeline"):
            raise TemplateError("unexpected right paren" if text == ")" else "unclosed left paren", at)
        raise _unexpected_token_error(token, context)


def _is_blank(nodes: Nodes) -> bool:
    return all(isinstance(node, str) and not node.strip() for node in nodes)


def _unexpected_token_error(token: Token, context: str) -> TemplateError:
    is_keyword = token.text in _KEYWORDS or token.text == "."
    if is_keyword:
        text = f"<{token.text}>"
    elif len(token.text) > 10:
        text = go_quote(token.text[:10]) + "..."
    else:
        text = go_quote(token.text)
    return TemplateError(f"unexpected {text} in {context}", token.at)


def _parse_constant(token: Token) -> Value:
    if token.kind == "number":
        return _parse_number(token)
    if token.kind == "word":
        return _CONSTANTS[token.text]
    text = _parse_string(token)
    if token.kind == "character" and len(text) != 1:
        raise TemplateError(f"malformed character constant: {token.text}", token.at)
    return ord(text) if token.kind == "character" else text


def _parse_number(token: Token) -> int | float:
    text = token.text.lower()
    is_hex = "x" in text
    with contextlib.suppress(ValueError, OverflowError):
        if "." in text or ("p" if is_hex else "e") in text:
            if abs(real := float.fromhex(text) if is_hex else float(text)) < float("inf"):
                return real
        elif -(2**63) <= (whole := int(text, 8 if re.match("[+-]?0[0-9]", text) else 0)) < 2**63:
            return whole
    raise TemplateError(f"bad number syntax: {go_quote(token.text)}", token.at)


def _parse_string(token: Token) -> str:
    """Return the value of a quoted constant (Go: strconv.Unquote)."""

    def unescaped(found: re.Match[bytes]) -> bytes:
        escape = found[1].decode()
        if len(escape) == 1:
            return _UNESCAPED[escape].encode()
        if escape[0] in "uU":
            return chr(int(escape[1:], 16)).encode()
        return bytes([int(escape[1:], 16) if escape[0] == "x" else int(escape, 8)])

    if token.text[0] == "`":
        return token.text[1:-1].replace("\r", "")
    try:
        return from_bytes(_ESCAPE.sub(unescaped, to_bytes(token.text[1:-1])))
    except KeyError, ValueError, OverflowError:
        raise TemplateError("invalid syntax", token.at) from None
