"""Lists what users' programs and files can rely on, as paths such as ("command", "up", "--tls").

It knows no internal module. It starts from public names, or finds a type by the keys that users write. Each
function also tries the names in ``promised``, because an alias need not be listed anywhere.
"""

import argparse
import contextlib
import dataclasses
import enum
import functools
import importlib
import inspect
import io
import json
import os
import pkgutil
import re
import runpy
import sys
import tomllib
import typing
from pathlib import Path
from unittest import mock

import click
import msgspec
import pytest
from click.testing import CliRunner

MADE_BY_SHOAL = ("Swarm", "Container", "Process", "TcpStream")
"""Users get these objects, and never call their classes."""
TAUGHT = {
    "shoal.node.programs.options": ("read.words", "whole"),
    "shoal.node.programs.resolve": ("address_of",),
    "shoal.node.programs.table": ("PROGRAMS",),
    "shoal.node.programs.process": [
        f"Process.{name}"
        for name in (
            *("stdin.read", "stdout.write", "stdout.drain", "stderr.write", "userland.files", "clock.sleep"),
            *("rng", "start", "signals.on", "sandbox.connect_tcp", "sandbox.listen_tcp.accept"),
            *(f"sandbox.udp_socket.{verb}" for verb in ("bind", "connect", "send", "receive")),
        )
    ],
    "shoal.node.stack.streams": [
        f"TcpStream.{name}" for name in ("read", "write", "finish", "close", "abort", "remote")
    ],
}
"""What docs/reference/experiments/simulation.md teaches. A dot after a function leads into its result."""
MISSING = object()


def checkout() -> Path:
    return Path(importlib.import_module("shoal").__file__).parents[1]


def entry_points() -> dict:
    project = tomllib.loads((checkout() / "pyproject.toml").read_text())["project"]
    return {"console_scripts": project["scripts"], **project["entry-points"]}


@functools.cache
def root_command() -> click.Group:
    """The group that the script `shoal` runs."""
    main = pkgutil.resolve_name(entry_points()["console_scripts"]["shoal"])
    with (
        mock.patch.object(click.Command, "main", autospec=True, return_value=0) as called,
        contextlib.suppress(SystemExit),
    ):
        main()
    return called.call_args.args[0]


def shoal(line: str, *words: str) -> str:
    """Run a command in this process, and return its output. A verdict may make it exit with 1."""
    done = CliRunner().invoke(root_command(), [*line.split(), *words], catch_exceptions=False)
    assert done.exit_code in (0, 1), f"shoal {line}: {done.output}"
    return done.stdout


@functools.cache
def everything() -> list:
    """All values at the top of all modules, but of those that run in other processes."""
    package = importlib.import_module("shoal")
    for module in pkgutil.walk_packages(package.__path__, "shoal."):
        if not re.search(r"__main__|\.(shim|labs|tour)\b", module.name):
            importlib.import_module(module.name)
    modules = [module for name, module in sys.modules.items() if name.startswith("shoal.")]
    return list({id(value): value for module in modules for value in vars(module).values()}.values())


def struct_with(*keys: str) -> type:
    (found,) = (
        candidate
        for candidate in everything()
        if inspect.isclass(candidate) and set(keys) <= set(getattr(candidate, "__struct_encode_fields__", ()))
    )
    return found


def under(prefix, paths):
    yield prefix
    yield from ((*prefix, *path) for path in paths)


def commands(promised, command=None):
    command = command or root_command()
    arguments = [parameter for parameter in command.params if isinstance(parameter, click.Argument)]
    for parameter in command.params:
        default = parameter.to_info_dict()["default"]
        is_flag = getattr(parameter, "is_flag", False)
        facts = [
            *(["flag"] if is_flag else ["value"]),
            *([f"= {default}"] if not is_flag and isinstance(default, str | int | float) else []),
            *(["repeats"] if parameter.multiple or parameter.nargs == -1 else []),
            *(["required"] if parameter.required else []),
            *([f"${parameter.envvar}"] if parameter.envvar else []),
            *(f"choice {choice}" for choice in getattr(parameter.type, "choices", ())),
        ]
        names = (
            [f"#{arguments.index(parameter) + 1}"]
            if parameter in arguments
            else [*parameter.opts, *parameter.secondary_opts]
        )
        yield from ((name, fact) for name in names for fact in facts)
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in {*command.list_commands(context), *promised}:
            if (inner := command.get_command(context, name)) is not None:
                yield from under((name,), commands(promised.get(name, {}), inner))


def parameters(function):
    found = [
        parameter for parameter in inspect.signature(function).parameters.values() if parameter.name != "self"
    ]
    for place, parameter in enumerate(found, 1):
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            yield "()", "*" if parameter.kind is parameter.VAR_POSITIONAL else "**"
            continue
        if parameter.kind is not parameter.KEYWORD_ONLY:
            yield "()", parameter.name, f"#{place}"
        if parameter.default is parameter.empty:
            yield "()", parameter.name, "required"
        elif isinstance(parameter.default, str | int | float | None) or parameter.default == ():
            yield "()", parameter.name, f"= {parameter.default!r}"
        yield "()", parameter.name


def attributes(kind: type) -> set[str]:
    """The names that a class of Shoal declares, or that its methods assign to."""
    names = set()
    for base in (base for base in kind.__mro__ if base.__module__.startswith("shoal")):
        names |= {*vars(base), *inspect.get_annotations(base)}
        if inspect.isfunction(made := vars(base).get("__init__")) and made.__code__.co_filename[0] != "<":
            names |= set(re.findall(r"self\.(\w+)(?:: [^=]+)? = ", inspect.getsource(made)))
    return {name for name in names if not name.startswith("_")}


def described(value, promised):
    if inspect.isclass(value) and issubclass(value, enum.Enum):
        yield from ((name, f"= {member.value!r}") for name, member in value.__members__.items())
    elif inspect.isclass(value):
        if value.__name__ not in MADE_BY_SHOAL and not issubclass(value, Exception):
            yield from (path for path in parameters(value) if not getattr(value, "_is_protocol", False))
        for name in attributes(value) | {name for name in promised if hasattr(value, name)}:
            member = getattr(value, name, None)
            yield from under((name,), parameters(member) if inspect.isroutine(member) else ())
    elif callable(value):
        yield from parameters(value)


def result_of(owner, name):
    """The type that an attribute has, or that a function returns."""
    member = getattr(owner, name, None)
    member = getattr(member, "fget", member)
    if inspect.isclass(member):
        return member
    return typing.get_type_hints(member)["return"] if callable(member) else typing.get_type_hints(owner)[name]


@functools.cache
def readable(kind):
    """A struct with all attributes of a class, properties too, so that an alias counts like a field."""
    fields = []
    for name in sorted(attributes(kind) - {"operations", "verdict"}):
        if not inspect.isroutine(getattr(kind, name, None)):
            hint = result_of(kind, name)
            if typing.get_origin(hint) is tuple and dataclasses.is_dataclass(
                item := typing.get_args(hint)[0]
            ):
                hint = list[readable(item)]
            fields.append((name, str if typing.get_origin(hint) is typing.Literal else hint))
    return msgspec.defstruct(kind.__name__, fields)


def taught(owner, names):
    name, *rest = names
    if hasattr(owner, name) or (inspect.isclass(owner) and name in attributes(owner)):
        member = getattr(owner, name, None)
        yield from under((name,), parameters(member) if inspect.isroutine(member) else ())
        yield from under((name,), taught(result_of(owner, name), rest) if rest else ())


def python(promised):
    for path in ("shoal", "shoal.judge"):
        module, before = importlib.import_module(path), promised.get(path, {})
        for name in {*module.__all__, *before}:
            if (value := getattr(module, name, MISSING)) is not MISSING:
                yield from under((path, name), described(value, before.get(name, {})))
    result = result_of(importlib.import_module("shoal"), "play")
    yield from (("shoal", "play", "->", name) for name in attributes(result))
    for path in keys(msgspec.json.schema(readable(result), schema_hook=lambda _: {"type": "object"})):
        if not path[-1].startswith(("required", "= ")):
            yield "shoal", "play", "->", *path
    for path, chains in TAUGHT.items():
        with contextlib.suppress(ModuleNotFoundError):  # then its names are reported as gone
            for chain in chains:
                yield from under((path,), taught(importlib.import_module(path), chain.split(".")))


def pytest_plugin(promised):
    def ask(*words):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            pytest.main(["-p", "no:cacheprovider", *words])
        return output.getvalue()

    plugin = ["-p", entry_points()["pytest11"]["shoal"]]
    with mock.patch.dict(os.environ, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1"):
        for flag, pattern in (
            ("--help", r"^  (--[\w-]+)"),
            ("--fixtures", r"^(\w+)(?: \[.*\])? -- "),
            ("--markers", r"^(@pytest\.mark\.[^:(]+)"),
        ):
            ours, others = (set(re.findall(pattern, ask(*words, flag), re.M)) for words in (plugin, []))
            yield from ((name,) for name in ours - others)


def keys(schema, node=None, seen=()):
    """Walk a JSON schema. The paths have no names of classes."""
    node = schema if node is None else node
    if reference := node.get("$ref"):
        if reference not in seen:
            yield from keys(schema, schema["$defs"][reference.rpartition("/")[2]], (*seen, reference))
        return
    for subschema in node.get("anyOf", ()):
        yield from keys(schema, subschema, seen)
    yield from ((f"is {node['type']}",) for _ in node.keys() & {"type"})
    yield from ((f"choice {value}",) for value in node.get("enum", ()))
    properties = dict(node.get("properties", {}))
    is_step = len(properties.get("do", {}).get("enum", ())) == 1
    step = (f"do {properties.pop('do')['enum'][0]}",) if is_step else ()
    for key, subschema in properties.items():
        yield from under((*step, key), keys(schema, subschema, seen))
        if key in node.get("required", ()):
            yield *step, key, "required"
        if isinstance(subschema.get("default"), str | int | float):
            yield *step, key, f"= {json.dumps(subschema['default'])}"
    for word, mark in (("items", "[]"), ("additionalProperties", "*")):
        if isinstance(node.get(word), dict):
            yield from under((mark,), keys(schema, node[word], seen))


def files(promised):
    yield from under(("scenario",), keys(json.loads(shoal("scenario schema"))))
    yield from under(("telemetry",), keys(json.loads(shoal("events --schema"))))
    for name, some in (("lab.yaml", ("vary", "checks")), ("wrong.yaml", ("replace", "loses"))):
        schema = msgspec.json.schema(struct_with(*some), schema_hook=lambda _: {"type": "string"})
        yield from under((name,), keys(schema))


def names(promised):
    for line in ("scenario list-invariants", "scenario list-steps", "incident list"):
        yield from ((line, entry["name"]) for entry in json.loads(shoal(line, "--json")))
    yield from (("lab list", file.parent.name) for file in checkout().glob("**/labs/[0-9]*/lab.yaml"))
    yield from ((group, name) for group, scripts in entry_points().items() for name in scripts)


def node_says(*words, **variables) -> str:
    """What `python -m shoal.node` says to wrong settings."""
    with (
        mock.patch.object(sys, "argv", ["node", *words]),
        mock.patch.dict(os.environ, variables),
        contextlib.redirect_stderr(io.StringIO()) as errors,
        contextlib.suppress(SystemExit),
    ):
        runpy.run_module("shoal.node", run_name="__main__")
    return errors.getvalue()


def settings(promised):
    declared = msgspec.structs.fields(struct_with("underlay_address", "lease_s"))
    fields = {name: field for field in declared for name in (field.name, field.encode_name)}
    with mock.patch.object(argparse.ArgumentParser, "parse_known_args", autospec=True) as parse:
        parse.side_effect = SystemExit
        node_says()
    yield from (
        ("flags", flag) for action in parse.call_args.args[0]._actions for flag in action.option_strings
    )
    for key in {*fields, *promised.get("keys", ()), "unheard_of"}:
        Path("node.json").write_text(json.dumps({key: "?"}))
        variable = f"SHOAL_NODE_{key.upper()}"
        wrong = {"SHOAL_NODE_UNKNOWN": ""}  # so that no node starts
        if not re.search(rf"\b{key}: there is no such", node_says("--config", "node.json", **wrong)):
            yield "keys", key
        if f"{variable}: there is no such" not in node_says(**wrong, **{variable: "?"}):
            yield "variables", variable
    assert "SHOAL_NODE_UNKNOWN: there is no such" in node_says(**wrong), (
        "the probes above rely on these words"
    )
    for key, field in fields.items():
        if field.required or isinstance(field.default, str | int | float | tuple | None):
            yield "keys", key, "required" if field.required else f"= {field.default!r}"


def variables(promised):
    """The SHOAL_* variables that the documentation names, and that the code reads."""

    def named(pattern, files):
        return {name for file in files for name in re.findall(pattern, file.read_text())}

    modules = [module for name, module in sys.modules.items() if everything() and name.startswith("shoal.")]
    read = named(r'"(SHOAL_[A-Z_]*[A-Z])"', [Path(module.__file__) for module in modules if module.__file__])
    documented = named(r"\bSHOAL_\w+", checkout().glob("docs/**/*.md"))
    yield from ((name,) for name in read & {*documented, *promised})


def routes(promised):
    """The Engine API, and the gRPC calls with the numbers of their fields."""
    for kind in filter(inspect.isclass, everything()):
        for handler in filter(inspect.isfunction, vars(kind).values()):
            for method, pattern, *_ in getattr(handler, "routes", ()):
                yield "http", method, pattern.pattern.replace("(.+)", "*")
    for file in (candidate for candidate in everything() if type(candidate).__name__ == "FileDescriptor"):
        for service in file.services_by_name.values():
            yield from (("grpc", service.full_name, method.name) for method in service.methods)
        for message in file.message_types_by_name.values():
            yield from (
                ("grpc", message.full_name, f"{field.name} = {field.number}") for field in message.fields
            )


def declared(promised):
    """All that needs no running cluster."""
    everything()
    for part in (commands, python, files, names, settings, variables, routes, pytest_plugin):
        yield from under((part.__name__,), part(promised.get(part.__name__, {})))
