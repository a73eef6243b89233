"""`python -m shoal.node --config FILE`: runs one node, by hand or in a container, until a signal stops it.

Every setting may also come from the environment (SHOAL_NODE_NAME, ...) or from a flag; later ones win.
"""

import argparse
import ast
import inspect
import os
import sys
from collections.abc import Mapping, Sequence
from itertools import pairwise
from pathlib import Path

lazy from shoal.cluster.hosts.standalone import run_host

from .config import ConfigError, NodeConfig, load
from .edge.sockets.address_discovery import resolve_auto_settings

USAGE = 2
"""The exit code for an invalid setting."""
SETTINGS_WITHOUT_FLAG = ("static_peers", "neighbors")
"""Their values are nested maps, which a flag cannot express."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run a node, and return the exit code."""
    words = sys.argv[1:] if arguments is None else arguments
    parser = _build_parser(_help_texts() if {"-h", "--help"} & set(words) else {})  # slow, so only for --help
    known, rest = parser.parse_known_args(words)
    if rest and not rest[0].startswith("--"):
        parser.error(f'"{rest[0]}" belongs to no flag')
    unknown = {word[2:].partition("=")[0].replace("-", "_"): word for word in rest if word.startswith("--")}
    flags = {**vars(known), **unknown}  # load() reports unknown flags along with all other errors
    file = flags.pop("config")
    try:
        config = load(file, os.environ, flags, complete=resolve_auto_settings)
    except ConfigError as error:
        print(error, file=sys.stderr)  # noqa: T201
        return USAGE

    def ready() -> None:
        print(f"{config.name} answers at unix://{config.socket_path}", flush=True)  # noqa: T201

    return run_host(config, ready)


def _build_parser(meanings: Mapping[str, str]) -> argparse.ArgumentParser:
    only_in_file = " ".join(f"{setting}: {meanings.get(setting, '')}" for setting in SETTINGS_WITHOUT_FLAG)
    parser = argparse.ArgumentParser(
        prog="python -m shoal.node",
        description="One emulated Docker host.",
        epilog=f"Write these settings into the file of --config. {only_in_file}",
    )
    parser.add_argument("--config", type=Path, help="a JSON file with settings")
    for setting in NodeConfig.__struct_fields__:
        if setting == "store":
            parser.add_argument("--store", action="append", metavar="HOST:PORT", help="etcd; may be repeated")
        elif setting == "default_address_pools":
            parser.add_argument(
                "--default-address-pool",
                dest=setting,
                action="append",
                metavar="base=CIDR,size=BITS",
                type=_parse_address_pool,
                help="where the host's own networks get their subnets from; may be repeated",
            )
        elif setting == "default_addr_pool":
            parser.add_argument("--default-addr-pool", action="append", metavar="CIDR", help="of overlays")
        elif setting not in SETTINGS_WITHOUT_FLAG:
            meaning = meanings.get(setting, "").replace("%", "%%")
            parser.add_argument(f"--{setting.replace('_', '-')}", metavar="VALUE", help=meaning)
    return parser


def _help_texts() -> dict[str, str]:
    """Return each setting's help text: its attribute docstring in node/config.py."""
    body = ast.parse(inspect.getsource(NodeConfig)).body[0]
    assert isinstance(body, ast.ClassDef)
    return {
        field.target.id: " ".join(docstring.value.value.split())
        for field, docstring in pairwise(body.body)
        if isinstance(field, ast.AnnAssign) and isinstance(field.target, ast.Name)
        if isinstance(docstring, ast.Expr) and isinstance(docstring.value, ast.Constant)
        if isinstance(docstring.value.value, str)
    }


def _parse_address_pool(text: str) -> dict[str, str]:
    """Parse an address pool in dockerd's syntax, "base=CIDR,size=BITS"."""
    return dict(part.partition("=")[::2] for part in text.split(","))


if __name__ == "__main__":
    sys.exit(main())
