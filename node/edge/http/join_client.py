"""Joins a swarm with a join token, and saves the certificates and settings in the node's directory.

The node first fetches the swarm's CA certificate (GET /authority), and checks it against the fingerprint in
the token. It then sends the token's secret and a signing request to a manager that this CA has certified
(POST /certificate). So the secret goes only to a verified manager, and the private key never leaves the node.
"""

import ssl
from pathlib import Path

import aiohttp
import msgspec

from shoal.system.decoding import prepared
from shoal.system.machine import timeouts
from shoal.system.versions.stored_formats import JOINED_SWARM, UnknownFormat

from ...config import AUTHORITIES, CERTIFICATE, KEY, NodeConfig
from ...errors import InvalidParameter, Unavailable
from ...model.join_token import ca_certificate_fingerprint, parse
from ...model.member import Role
from ...swarm.joining import JoinRequest, JoinResponse
lazy from ..tls import x509

ANSWER_BYTES_MAX = 64 * 1024
TIMEOUT_S = 10.0
MEMBERSHIP = "swarm.json"


class SwarmMembership(msgspec.Struct, frozen=True):
    """The content of swarm.json: a node's role in the swarm that it has joined, and the store's addresses."""

    role: Role
    store: tuple[str, ...]


def certificates_after_joining(config: NodeConfig) -> Path | None:
    """Return the directory of the certificates that a node will run with; None if it will have none."""
    return config.directory / "certificates" if _joins_by_token(config) else config.certificates


def _joins_by_token(config: NodeConfig) -> bool:
    return not config.store and (bool(config.join) or (config.directory / MEMBERSHIP).exists())


async def ensure_joined(config: NodeConfig) -> NodeConfig:
    """Join the configured swarm, unless the node has done so before. Raises NodeError.

    Returns the node's configuration with the store's addresses, the role and the certificates filled in.
    """
    kept, certificates = config.directory / MEMBERSHIP, certificates_after_joining(config)
    if certificates is None or not _joins_by_token(config):
        return config
    if not kept.exists():
        response = await _request_to_join_swarm(config, certificates)
        draft = kept.with_suffix(".new")
        draft.write_bytes(
            JOINED_SWARM.add_version_field(
                msgspec.json.encode(SwarmMembership(response.role, response.store))
            )
        )
        draft.replace(kept)
    try:
        swarm = msgspec.json.decode(
            JOINED_SWARM.check_json_version(kept.read_bytes(), kept), type=prepared(SwarmMembership)
        )
    except UnknownFormat as error:
        raise Unavailable(str(error)) from None
    except (OSError, msgspec.MsgspecError) as error:
        raise Unavailable(f"{kept} cannot be read ({error}): remove it, and join again") from None
    return msgspec.structs.replace(config, store=swarm.store, role=swarm.role, certificates=certificates)


async def _request_to_join_swarm(config: NodeConfig, certificates: Path) -> JoinResponse:
    token = parse(config.join_token)
    if token is None:
        raise InvalidParameter('invalid join token: "docker swarm join-token worker" on a manager shows one')
    expected, secret = token
    timeout = aiohttp.ClientTimeout(total=TIMEOUT_S * timeouts.timeout_scale_factor())
    try:
        async with aiohttp.ClientSession(f"https://{config.join}", timeout=timeout) as session:
            async with session.get("/authority", ssl=False) as answer:
                authority = await _read_body(answer)
            if ca_certificate_fingerprint(authority) != expected:
                raise InvalidParameter(
                    f"remote CA does not match fingerprint. Expected: {int(expected, 36):064x}"
                )
            key = x509.new_private_key()
            signing_request = x509.new_certificate_signing_request(key, config.name).decode()
            request = JoinRequest(secret, config.name, config.underlay_address, signing_request)
            context = ssl.create_default_context(cadata=authority.decode())
            async with session.post(
                "/certificate", data=msgspec.json.encode(request), ssl=context, server_hostname=x509.MANAGER
            ) as answer:
                body = await _read_body(answer)
                if answer.status != 200:
                    raise InvalidParameter(f"{config.join} does not let this host in: {_error_message(body)}")
                response = msgspec.json.decode(body, type=prepared(JoinResponse))
    except (aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
        raise Unavailable(f"cannot join the swarm at {config.join}: {error or 'no answer in time'}") from None
    _save_certificates(
        certificates, {AUTHORITIES: authority, KEY: key, CERTIFICATE: response.certificate.encode()}
    )
    return response


async def _read_body(answer: aiohttp.ClientResponse) -> bytes:
    """Return the body of a response. Raises ValueError if it is too long."""
    body = b""
    async for piece in answer.content.iter_any():
        body += piece
        if len(body) > ANSWER_BYTES_MAX:
            raise ValueError(f"its answer has more than {ANSWER_BYTES_MAX} bytes")
    return body


def _save_certificates(certificates: Path, files: dict[str, bytes]) -> None:
    """Write PEM files into the directory ``certificates``. The node's umask keeps them private."""
    certificates.mkdir(exist_ok=True)
    for name, content in files.items():
        (certificates / name).write_bytes(content)


def _error_message(body: bytes) -> str:
    try:
        return str(msgspec.json.decode(body)["message"])
    except msgspec.MsgspecError, KeyError, TypeError:
        return "it does not say why"
