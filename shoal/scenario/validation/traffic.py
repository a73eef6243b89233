"""Validates the entries of `traffic`."""

import re
from collections.abc import Iterator

from shoal.databases.catalog import HTTP, SYSTEMS
from shoal.databases.record import LOGIN_KEYS
from shoal.judge.printed import compile_pattern
from shoal.scenario.schema.background import CLIENTS_MAX as CLIENTS_MAX
from shoal.scenario.schema.background import SERVER, SYSTEM_KEYS, ScenarioTraffic
from shoal.scenario.schema.operations import REQUEST_KEYS
from shoal.scenario.validation.http_store import http_store_problems
from shoal.scenario.workload_models.table import (
    FUNCTIONS,
    MODELS,
)

KEYS_MAX = 1000
CONNECTIONS_MAX = 20_000
"""A container has about 28,000 ports for its connections to one server."""
RATE_MIN, RATE_MAX = 0.001, 100_000
WORKLOAD_KEYS = (
    "clients",
    "readers",
    "reads",
    "may_differ",
    "client",
    "keys",
    "appends",
    "pause",
    "isolation",
    "recovery",
)
_QUOTED = re.compile(r"""'[^']*'|"[^"]*"|--.*""")
_PERCENT = r"(100|[0-9]{1,2}(\.[0-9]{1,6})?)"
_RATE = re.compile(r"[0-9]+(\.[0-9]+)?(/s)?")
_HOST = re.compile(r"[\w.-]*|([0-9a-fA-F]*:){2,7}[0-9a-fA-F.]*")
PLACEHOLDERS = ("{value}", "{old}", "{client}")


def traffic_problems(spec: ScenarioTraffic) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield (path in the entry, message) for each error of an entry of `traffic`."""
    if spec.rate is not None:
        yield from ((("rate",), reason) for reason in _rate_problems(spec))
    elif not 0.001 <= spec.every_s <= 3600:
        yield ("every",), "traffic comes every 1ms to 1h"
    if len(set(spec.targets)) < len(spec.targets) or "" in spec.targets or spec.to == ():
        yield ("to",), "name each server once, and at least one"
    if spec.system:
        yield from _ready_client_problems(spec)
    for key in SYSTEM_KEYS:
        if getattr(spec, key) is not None and not spec.system:
            example = HTTP if key == "carry" else "postgres"
            yield (key,), f'"{key}" belongs to a ready client: add system, such as "system: {example}"'
    if spec.model:
        yield from _workload_problems(spec)
        return
    for key in (*FUNCTIONS, *WORKLOAD_KEYS):
        if getattr(spec, key) is not None:
            yield (key,), f'"{key}" belongs to a workload: add model, such as "model: set"'
    if spec.to == "":
        yield (), '"to" is missing here'
    if not isinstance(spec.source, str):
        yield ("from",), "only a workload runs in several containers: name one"
    if spec.kind == "fetch":
        yield from dict.fromkeys(_fetch_problems(spec))
    else:
        for key in spec.http_request.explicit_option_names:
            yield (key,), f'"{key}" belongs to an HTTP request: add "kind: fetch"'
        if spec.keep_alive is not None:
            yield ("keep_alive",), '"keep_alive" belongs to an HTTP request: add "kind: fetch"'
    if not 1 <= spec.connections_max <= CONNECTIONS_MAX:
        yield ("connections",), f"write 1 to {CONNECTIONS_MAX:,} connections"
    yield from _loss_and_latency_limit_problems(spec)


def _fetch_problems(spec: ScenarioTraffic) -> Iterator[tuple[tuple[str, ...], str]]:
    for address in spec.targets:
        request = spec.http_request._replace(address=address)
        yield from (((key,), message) for key, message in request.validation_errors())
        if spec.keep_alive and not request.is_plain_http():
            yield ("keep_alive",), "Shoal keeps no connections with https or a user name: leave this out"


def _rate_problems(spec: ScenarioTraffic) -> Iterator[str]:
    if spec.every is not None:
        yield '"rate" and "every" both say how often requests come: leave one out'
    if isinstance(spec.rate, str) and not _RATE.fullmatch(spec.rate):
        yield "write the number of requests a second, such as 200 or 200/s"
    elif not RATE_MIN <= (spec.rate_per_s or 0) <= RATE_MAX:
        yield f"traffic has {RATE_MIN:g} to {RATE_MAX:,} requests a second"


def _ready_client_problems(spec: ScenarioTraffic) -> Iterator[tuple[tuple[str, ...], str]]:
    system, client = SYSTEMS[spec.system], f"the client of {spec.system}"
    if spec.model not in system.models:
        problem = f"has no model {spec.model}" if spec.model else "needs a model"
        yield (
            ("model" if spec.model else "system",),
            f"{client} {problem}: choose from {', '.join(system.models)}",
        )
    if spec.consistency not in (None, *system.consistencies):
        choices = ", ".join(system.consistencies)
        yield ("consistency",), f'{client} has no consistency "{spec.consistency}": choose from {choices}'
    if spec.port is not None and not 0 < spec.port < 1 << 16:
        yield ("port",), "write a port from 1 to 65535"
    if not all(map(_HOST.fullmatch, spec.targets)):
        yield ("to",), "write only the server's name or address here, and its port in port"
    for key in LOGIN_KEYS:
        if getattr(spec, key) is not None and key not in system.login_keys:
            yield (key,), f"{client} has no {key}: leave this out"
    if spec.system == HTTP:
        yield from http_store_problems(spec)
    elif spec.carry is not None:
        yield ("carry",), f'{client} carries no token: "carry" belongs to "system: http"'
    for key in (*FUNCTIONS, "client"):
        if getattr(spec, key) is None:
            continue
        if spec.system == HTTP:
            if key not in ("write", "read"):
                yield (key,), f'{client} has only the requests write and read: leave out "{key}"'
        else:
            yield (key,), f'{client} brings its own commands: leave out either "{key}" or "system"'


def _loss_and_latency_limit_problems(spec: ScenarioTraffic) -> Iterator[tuple[tuple[str, ...], str]]:
    if isinstance(spec.may_lose, str) and not re.fullmatch(f"{_PERCENT} ?%", spec.may_lose):
        yield ("may_lose",), "write a number of requests, or a percentage up to 100, such as 5%"
    for name, limit_s in spec.latency.items():
        if not re.fullmatch(f"p{_PERCENT}", name) or not float(name[1:]):
            yield ("latency", name), f'"{name}" is no percentile: write one such as p50, p95 or p99.9'
        elif limit_s >= spec.timeout_s:
            reason = (
                f"a request ends at its timeout of {spec.timeout_s:g} s, so it cannot be slower than this"
            )
            yield ("latency", name), f"{reason}: choose a longer timeout"


def _workload_problems(spec: ScenarioTraffic) -> Iterator[tuple[tuple[str, ...], str]]:
    model = MODELS[spec.model]
    for key, is_set in (
        ("kind", spec.kind != "ping"),
        ("keep_alive", spec.keep_alive is not None),
        ("connections", spec.connections is not None),
        *((key, True) for key in spec.http_request.explicit_option_names),
    ):
        if is_set:
            yield (key,), f'"{key}" means nothing in a workload: its commands say what to ask'
    if not spec.source_containers or len(set(spec.source_containers)) < len(spec.source_containers):
        yield ("from",), "name each container that runs the commands once"
    if not 1 <= spec.client_count <= CLIENTS_MAX:
        yield ("clients",), f"a workload has 1 to {CLIENTS_MAX} clients in all, not {spec.client_count}"
    if not 0.001 <= spec.timeout_s <= 60:
        yield ("timeout",), "the timeout of a command is 1ms to 60s"
    if spec.reads is not None and not (model.read and 0 <= spec.reads < 1):
        yield (
            ("reads",),
            "write a share below 1, such as 0.2" if model.read else f"a {spec.model} has no reads",
        )
    yield from _workload_option_problems(spec)
    yield from _loss_and_latency_limit_problems(spec)
    if spec.system:
        return
    yield from _own_server_problems(spec)
    needs = f"a {spec.model} has the commands {', '.join(model.functions)}"
    for function in FUNCTIONS:
        if getattr(spec, function) is not None and function not in model.functions | model.optional:
            yield (function,), f'"{function}" means nothing here: {needs}'
    for function in model.functions | model.optional:
        if spec.has_command(function):
            yield from (((function,), reason) for reason in _command_problems(spec, function))
        elif function in model.functions:
            yield (), f'"{function}" is missing here: {needs}'


def _own_server_problems(spec: ScenarioTraffic) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield the errors of `to` in a workload that has commands of its own."""
    if not spec.to:
        return
    model, client = MODELS[spec.model], spec.client_spec
    if not (client and any(SERVER in word for word in client.command)):
        for function in filter(spec.has_command, model.functions):
            if not any(SERVER in word for word in spec.command_of(function).command_words):
                place = "the command of client" if client else "one of its arguments"
                yield (function,), f'{function} would not ask the server of "to": write "{SERVER}" in {place}'
    if spec.fails_over and spec.has_command("begin"):
        reason = "Shoal cannot tell a conflict of your transactions from a server that is no primary"
        yield ("to",), f"{reason}: name one server, or use a ready client"


def _workload_option_problems(spec: ScenarioTraffic) -> Iterator[tuple[tuple[str, ...], str]]:
    model, client = MODELS[spec.model], spec.client_spec
    if spec.keys is not None and model.keys is None:
        yield ("keys",), f"a {spec.model} has no keys: leave this out"
    elif spec.keys is not None and not 1 <= spec.keys <= KEYS_MAX:
        yield ("keys",), f"a workload has 1 to {KEYS_MAX} keys"
    if spec.readers and not model.allows_readers:
        yield ("readers",), f"a {spec.model} has no clients that only read: leave this out"
    elif spec.readers and min(spec.readers, spec.clients_per_container) < 1:
        yield ("readers",), "write 0 or more readers, beside at least one client that writes"
    if spec.isolation and not model.judges_isolation:
        yield ("isolation",), f"a {spec.model} has no transactions: write model: list-append"
    if spec.appends is not None and not (model.judges_isolation and spec.appends > 0):
        yield ("appends",), "it says how often list-append appends to each key, at least once"
    if spec.pause is not None and not (spec.has_command("begin") and spec.pause <= spec.timeout_s):
        yield ("pause",), "a pause lies between begin and commit, and is at most as long as the timeout"
    if client is not None and not client.command:
        yield ("client",), "a command has at least the name of a program"
    if client is not None and client.echo and "{mark}" not in client.echo:
        yield ("client", "echo"), "it must print {mark}, as in: print('{mark}')"
    given = [function for function in model.optional if getattr(spec, function) is not None]
    if given and not {"begin", "commit"} <= {*given}:
        yield (given[0],), "a transaction needs both begin and commit"
    if given and client is None:
        yield (given[0],), "a transaction needs a program that stays alive: add client, as in client: [psql]"


def _statement_problems(spec: ScenarioTraffic, statement: tuple[str, ...] | str) -> Iterator[str]:
    if (client := spec.client_spec) is None:
        if isinstance(statement, str):
            yield "write a list of the program and its arguments, or add a client that reads this from stdin"
    elif not isinstance(statement, str):
        yield "with client, write the statement as one text in quotes, not as a list"
    elif "\n" in statement.strip() and not (client.echo or client.database_client_preset.echo):
        yield "a client without echo gets one line for each call"
    elif client.database_client_preset.is_sql and (bare := _QUOTED.sub("", statement)).count(
        "("
    ) != bare.count(")"):
        yield "its parentheses do not match, so the client would wait for more"


def _command_problems(spec: ScenarioTraffic, function: str) -> Iterator[str]:
    command, model = spec.command_of(function), MODELS[spec.model]
    for key in REQUEST_KEYS:
        if getattr(command, key) is not None:
            yield f'"{key}" describes an HTTP request: add "system: http" to the workload'
    if not isinstance(command.ok, str) or not isinstance(command.failed, str):
        yield "ok and failed are patterns for the output of a command: put them between quotes"
    if not "".join(command.command_words).strip():
        yield "a command has at least the name of a program"
    yield from _statement_problems(spec, command.command)
    if (
        spec.key_count
        and function in model.functions
        and not any("{key}" in word for word in command.command_words)
    ):
        yield f'{function} needs "{{key}}", because the workload has several keys'
    has = {name for name in PLACEHOLDERS if any(name in word for word in command.command_words)}
    values = model.allowed_placeholders(function)
    for name in sorted(has - values - {"{client}"}):
        yield f"{function} has no {name}"
    if model.has_own_values:
        for name in sorted(values - has):
            yield f'{function} needs "{name}" in one of its arguments'
    if command.values and function != model.read:
        yield f"{function} returns no values: leave out values"
    for pattern in filter(None, (command.ok_pattern, command.failed_pattern, command.values)):
        try:
            compile_pattern(pattern, by_line=True, groups_max=1 if pattern is command.values else None)
        except ValueError as error:
            yield str(error)
