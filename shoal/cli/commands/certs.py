"""shoal certs: creates and lists the TLS certificates for a swarm on several machines."""

import math
import time
from functools import partial
from pathlib import Path
from typing import Any

import click

from shoal.cli.output import (
    CommandGroup,
    combine_click_options,
    json_option,
    print_json,
    print_next_step,
    print_table,
)
from shoal.system.advice.suggestions import (
    CERTIFICATES_VARIABLE,
    DEFAULT_CERTIFICATES,
    suggested_certs_command,
)
from shoal.system.machine.installation import manual_page
lazy from shoal.cluster.authority import (
    IssuedCertificate,
    create_certificate_authority,
    issue_certificate,
    list_certificates,
)
lazy from shoal.cluster.live.etcd import HISTORY_REVISIONS
lazy from shoal.kvstore.etcd_connection import SERVER_NAME
lazy from shoal.node.edge.tls.x509 import BadCertificate, CertificateSubject, format_utc

SOON_DAYS = 14
DAY_S = 86_400


directory_option = click.option(
    "--directory",
    "-C",
    type=click.Path(path_type=Path, file_okay=False),
    default=DEFAULT_CERTIFICATES,
    envvar=CERTIFICATES_VARIABLE,
    show_default=True,
    help="Directory of the CA and all certificates.",
)
"""Adds --directory, which is also read from SHOAL_CERTIFICATES."""


issuing_options = combine_click_options(
    directory_option,
    click.option("--replace", is_flag=True, help="Replace an existing certificate."),
    click.option("--days", default=90, show_default=True, help="Days until the certificate expires."),
)


address_option = partial(click.option, "--address", "addresses", multiple=True, metavar="IP")
dns_option = click.option(
    "--dns", "dns_names", multiple=True, metavar="NAME", help="Add a DNS name. Can be repeated."
)


@click.group(cls=CommandGroup)
def command() -> None:
    """Create TLS certificates for a swarm on several machines. Hosts authenticate each other with them.

    \b
    shoal certs authority                              once, on one machine
    shoal certs etcd etcd-1 --address 10.0.0.1         one for each etcd member
    shoal certs node node-1 --address 10.0.0.1         one for each host
    shoal certs node node-2 --address 10.0.0.2
    shoal certs client bench                           for the shoal command
    shoal certs list                                   show when they expire
    """


@command.command()
@click.option("--name", default="shoal", show_default=True, help="Name of the CA.")
@click.option("--days", default=3650, show_default=True, help="Days until the certificate expires.")
@directory_option
def authority(name: str, days: int, directory: Path) -> None:
    """Create the certificate authority (CA) that signs all other certificates.

    \b
    shoal certs authority
    shoal certs authority --name classroom -C ~/classroom
    """
    place = create_certificate_authority(directory, name, time.time(), days)
    click.echo(f"{place}: keep this directory secret. Its key can sign certificates for anybody.")
    print_next_step(suggested_certs_command("node node-1 --address IP", directory))


@command.command(short_help="Create a certificate for a host.")
@click.argument("name")
@address_option(required=True, help="Address of the host (underlay_address). Can be repeated.")
@dns_option
@click.option("--worker", is_flag=True, help="The host is a worker, not a manager.")
@issuing_options
def node(name: str, worker: bool, **details: Any) -> None:
    """Create a certificate for a host. NAME is its name in the swarm.

    \b
    shoal certs node node-1 --address 10.0.0.1
    shoal certs node node-1 --address 10.0.0.1 --replace   before it expires
    """
    place = _issue_certificate(name, "worker" if worker else "manager", **details)
    click.echo(f"{place}: copy it only to the machine of {name}.")
    role = " --role worker" if worker else ""
    print_next_step(f"start the host with --certificates {place.name}{role}")


@command.command()
@click.argument("name")
@address_option(required=True, help="Address of the member. Can be repeated.")
@dns_option
@issuing_options
def etcd(name: str, dns_names: tuple[str, ...], **details: Any) -> None:
    """Create a certificate for an etcd member.

    \b
    shoal certs etcd etcd-1 --address 10.0.0.1
    """
    place = _issue_certificate(name, "store", dns_names=(SERVER_NAME, "localhost", *dns_names), **details)
    click.echo(f"{place}: copy it only to the machine of this member.")
    print_next_step(
        f"etcd --client-cert-auth --trusted-ca-file {place}/ca.pem "
        f"--cert-file {place}/cert.pem --key-file {place}/key.pem "
        f"--auto-compaction-mode revision --auto-compaction-retention {HISTORY_REVISIONS} "
        f"... (see {manual_page('reference/cluster/machines.md')})"
    )


@command.command(short_help="Create a certificate for the shoal command.")
@click.argument("name", default="bench")
@issuing_options
def client(name: str, **details: Any) -> None:
    """Create a certificate for the `shoal` command. With it, `shoal connect` can use the swarm.

    \b
    shoal certs client
    shoal certs client teacher
    """
    place = _issue_certificate(name, "client", **details)
    click.echo(f"{place}: whoever has it can inject faults into every host.")
    print_next_step(suggested_certs_command("list", details["directory"]))


@command.command("list")
@directory_option
@json_option
def list_all(directory: Path, as_json: bool) -> None:
    """Show all certificates, and when they expire.

    \b
    shoal certs list
    shoal certs list --json | jq -r '.[] | select(.days_left < 14) | .name'
    """
    now = time.time()
    certificates = list_certificates(directory)
    if as_json:
        print_json([_certificate_json(issued, now) for issued in certificates])
        return
    rows = []
    for issued in certificates:
        facts = _certificate_json(issued, now)
        places = [*facts["addresses"], *facts["dns_names"]] if facts["part"] != "client" else []
        ends = format_utc(issued.shown.ends)
        rows.append((facts["name"], facts["part"], ", ".join(places) or "-", ends, _format_days_left(facts)))
    print_table(("NAME", "FOR", "ADDRESSES", "EXPIRES", "LEFT"), rows)
    ending = [issued for issued in certificates[1:] if issued.shown.ends - now < SOON_DAYS * DAY_S]
    if ending:
        print_next_step(f'renew {ending[0].shown.name} with "--replace"; no restart is needed')


def _issue_certificate(
    name: str, part: Any, *, directory: Path, days: int, replace: bool, **places: Any
) -> Path:
    try:
        subject = CertificateSubject(name, part, **places)
    except BadCertificate as error:
        raise click.UsageError(str(error)) from None
    return issue_certificate(directory, subject, time.time(), days, replace=replace)


def _certificate_json(issued: IssuedCertificate, now: float) -> dict[str, Any]:
    shown = issued.shown
    subject = shown.subject
    return {
        "name": shown.name,
        "part": subject.part if subject is not None else "authority",
        "addresses": list(subject.addresses) if subject is not None else [],
        "dns_names": list(subject.dns_names) if subject is not None else [],
        "issuer": shown.issuer,
        "serial": f"{shown.serial:x}",
        "ends": shown.ends,
        "days_left": math.ceil((shown.ends - now) / DAY_S),
        "directory": str(issued.path),
    }


def _format_days_left(facts: dict[str, Any]) -> str:
    days = facts["days_left"]
    return "expired" if days <= 0 else f"{days} days"
