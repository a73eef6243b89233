"""X.509 certificates (RFC 5280): a certificate authority (CA) signs those of nodes, stores and clients.

The CA keeps its own private key. A node creates its key itself, and sends the CA only a signing request.

Keys are ECDSA on P-256. Their randomness comes only from the operating system: a seed that makes a node
reproducible must not make its key predictable. Outside this file, everything is PEM.
"""

import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Literal, get_args

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

Part = Literal["manager", "worker", "store", "client"]
"""The role of the certificate's holder in the swarm."""

DAY_S = 86_400.0
AUTHORITY_DAYS = 3650
DAYS_MAX = 36_500
CERTIFICATE_DAYS = 90
"""The same as in Docker's swarm (swarmkit: ca/certificates.go, DefaultNodeCertExpiration)."""
BACKDATED_S = 3600.0
"""A certificate is valid from an hour before it is made, because clocks differ (swarmkit: CertBackdate)."""
NAME_LENGTH_MAX = 63

MANAGER = "swarm-manager"
"""Every manager's certificate has this DNS name, besides the manager's own names and addresses."""

_UNIT = "swarm-"
"""The prefix of the organizational unit, as in swarm-manager and swarm-worker. The unit is also a DNS name
in the certificate (swarmkit: ca/certificates.go): without one, TLS libraries fall back to the common name.
"""


class BadCertificate(ValueError):
    """A certificate, key or signing request is invalid."""


@dataclass(frozen=True, slots=True)
class CertificateSubject:
    """The identity in a certificate: the holder's name, role in the swarm, DNS names and IP addresses.

    ``name`` is not automatically one of the DNS names. A joining node chooses its own name, so that would let
    it impersonate any server.
    """

    name: str
    part: Part
    dns_names: tuple[str, ...] = ()
    addresses: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if not 0 < len(self.name) <= NAME_LENGTH_MAX:
            raise BadCertificate(f'the name "{self.name}" has no or more than {NAME_LENGTH_MAX} characters')
        for name in self.dns_names:
            if not name.isascii() or not 0 < len(name) <= 253:
                raise BadCertificate(f'"{name}" is no DNS name')
        for address in self.addresses:
            try:
                ipaddress.ip_address(address)
            except ValueError:
                raise BadCertificate(f'"{address}" is no IP address') from None


@dataclass(frozen=True, slots=True)
class KeyPair:
    """A certificate and its key, both as PEM."""

    certificate: bytes
    key: bytes = field(repr=False)


@dataclass(frozen=True, slots=True)
class CertificateInfo:
    """The contents of a certificate. Times are seconds since 1970."""

    subject: CertificateSubject | None
    """None for a CA's certificate, or one without a role in a swarm."""
    name: str
    issuer: str
    serial: int
    begins: float
    ends: float


def new_private_key() -> bytes:
    """Make a private key."""
    return ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def new_certificate_authority(name: str, now: float, days: int = AUTHORITY_DAYS) -> KeyPair:
    """Create a CA with a self-signed certificate; ``now`` is in seconds since 1970."""
    key = new_private_key()
    public = _parse_private_key(key).public_key()
    named = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    built = (
        _certificate_builder(named, named, public, now, days)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_key_usage(signs_certificates=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(public), critical=False)
        .sign(_parse_private_key(key), hashes.SHA256())
    )
    return KeyPair(built.public_bytes(serialization.Encoding.PEM), key)


def new_certificate_signing_request(key: bytes, name: str) -> bytes:
    """Create a certificate signing request (PKCS #10, RFC 2986) for a private key, as PEM.

    The CA takes only the public key from the request, and sets the certificate's subject itself.
    """
    named = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    request = (
        x509.CertificateSigningRequestBuilder()
        .subject_name(named)
        .sign(_parse_private_key(key), hashes.SHA256())
    )
    return request.public_bytes(serialization.Encoding.PEM)


def sign_certificate(
    authority: KeyPair, request: bytes, subject: CertificateSubject, now: float, days: int = CERTIFICATE_DAYS
) -> bytes:
    """Sign a certificate for the key in ``request``. Raises BadCertificate.

    The certificate expires no later than the CA's own.
    """
    try:
        asked = x509.load_pem_x509_csr(request)
        proven = asked.is_signature_valid
        public = asked.public_key()
    except (ValueError, InvalidSignature) as error:
        raise BadCertificate(f"this is no signing request: {error}") from None
    if not proven or not isinstance(public, ec.EllipticCurvePublicKey):
        raise BadCertificate("the signing request is not signed by its own ECDSA key")
    issuer = _parse_certificate(authority.certificate)
    named = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, f"{_UNIT}{subject.part}"),
            x509.NameAttribute(NameOID.COMMON_NAME, subject.name),
        ]
    )
    built = _certificate_builder(issuer.subject, named, public, now, days, issuer.not_valid_after_utc)
    for extension, critical in _leaf_extensions(subject, public, issuer):
        built = built.add_extension(extension, critical=critical)
    return built.sign(_parse_private_key(authority.key), hashes.SHA256()).public_bytes(
        serialization.Encoding.PEM
    )


def issue_key_pair(
    authority: KeyPair, subject: CertificateSubject, now: float, days: int = CERTIFICATE_DAYS
) -> KeyPair:
    """Generate a private key, and return it with a certificate that is signed by the CA ``authority``."""
    key = new_private_key()
    return KeyPair(
        sign_certificate(authority, new_certificate_signing_request(key, subject.name), subject, now, days),
        key,
    )


def certificate_info(certificate: bytes) -> CertificateInfo:
    """Parse the first certificate of a PEM text. Raises BadCertificate."""
    parsed = _parse_certificate(certificate)
    units = _attribute_values(parsed.subject, NameOID.ORGANIZATIONAL_UNIT_NAME)
    name = next(iter(_attribute_values(parsed.subject, NameOID.COMMON_NAME)), "")
    parts = [part for part in get_args(Part) if f"{_UNIT}{part}" in units]
    names: Sequence[str] = ()
    addresses: Sequence[str] = ()
    try:
        alternatives = parsed.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        names = [name for name in alternatives.get_values_for_type(x509.DNSName) if name not in units]
        addresses = [str(address) for address in alternatives.get_values_for_type(x509.IPAddress)]
    except x509.ExtensionNotFound:
        pass
    return CertificateInfo(
        subject=CertificateSubject(name, parts[0], tuple(names), tuple(addresses))
        if parts and name
        else None,
        name=name,
        issuer=next(iter(_attribute_values(parsed.issuer, NameOID.COMMON_NAME)), ""),
        serial=parsed.serial_number,
        begins=parsed.not_valid_before_utc.timestamp(),
        ends=parsed.not_valid_after_utc.timestamp(),
    )


def key_matches_certificate(key_pair: KeyPair) -> bool:
    """Whether a key pair's certificate matches its private key. Raises BadCertificate."""
    return (
        _parse_private_key(key_pair.key).public_key() == _parse_certificate(key_pair.certificate).public_key()
    )


def check_key_pair(authorities: bytes, key_pair: KeyPair, now: float) -> None:
    """Raise BadCertificate if peers will reject this certificate, or if it or its key cannot be parsed."""
    certificate, facts = _parse_certificate(key_pair.certificate), certificate_info(key_pair.certificate)
    if not key_matches_certificate(key_pair):
        raise BadCertificate("it does not belong to the key beside it")
    if not any(
        _has_issued_certificate(authority, certificate) for authority in _parse_certificates(authorities)
    ):
        raise BadCertificate(f'it was signed by "{facts.issuer}", which is none of the authorities in ca.pem')
    if now >= facts.ends:
        raise BadCertificate(f"it has expired on {format_utc(facts.ends)}")
    if now < facts.begins:
        raise BadCertificate(
            f"it is not valid before {format_utc(facts.begins)}: is the clock of this machine right?"
        )


def format_utc(moment: float) -> str:
    """Format a time as in "2026-01-31 12:00 UTC"."""
    return f"{datetime.fromtimestamp(moment, UTC):%Y-%m-%d %H:%M} UTC"


def _certificate_builder(
    issuer: x509.Name,
    subject: x509.Name,
    public: ec.EllipticCurvePublicKey,
    now: float,
    days: int,
    latest: datetime | None = None,
) -> x509.CertificateBuilder:
    if not 1 <= days <= DAYS_MAX:
        raise BadCertificate(f"{days} days: a certificate lives for 1 to {DAYS_MAX}")
    moment = datetime.fromtimestamp(now, UTC)
    ends = moment + timedelta(days=days)
    return (
        x509.CertificateBuilder()
        .issuer_name(issuer)
        .subject_name(subject)
        .public_key(public)
        .serial_number(x509.random_serial_number())
        .not_valid_before(moment - timedelta(seconds=BACKDATED_S))
        .not_valid_after(ends if latest is None else min(ends, latest))
    )


def _leaf_extensions(
    subject: CertificateSubject, public: ec.EllipticCurvePublicKey, issuer: x509.Certificate
) -> list[tuple[x509.ExtensionType, bool]]:
    """Return the extensions of a leaf certificate, each with its critical flag."""
    usages = [ExtendedKeyUsageOID.CLIENT_AUTH]
    if subject.part != "client":
        usages.insert(0, ExtendedKeyUsageOID.SERVER_AUTH)
    names = [x509.DNSName(name) for name in dict.fromkeys((f"{_UNIT}{subject.part}", *subject.dns_names))]
    addresses = [x509.IPAddress(ipaddress.ip_address(address)) for address in subject.addresses]
    identifier = issuer.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    return [
        (x509.BasicConstraints(ca=False, path_length=None), True),
        (_key_usage(signs_certificates=False), True),
        (x509.ExtendedKeyUsage(usages), False),
        (x509.SubjectAlternativeName([*names, *addresses]), False),
        (x509.SubjectKeyIdentifier.from_public_key(public), False),
        (x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier), False),
    ]


def _key_usage(*, signs_certificates: bool) -> x509.KeyUsage:
    """Build a certificate's KeyUsage extension (RFC 5280, 4.2.1.3).

    A CA's key may sign certificates and revocation lists. Any other key is only for signing TLS handshakes.
    """
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _has_issued_certificate(authority: x509.Certificate, certificate: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(authority)
    except ValueError, TypeError, InvalidSignature:
        return False
    return True


def _parse_certificate(pem: bytes) -> x509.Certificate:
    return _parse_certificates(pem)[0]


def _parse_certificates(pem: bytes) -> list[x509.Certificate]:
    try:
        return x509.load_pem_x509_certificates(pem)
    except ValueError:  # its own message refers to a page about Python
        raise BadCertificate("this is no certificate in PEM form") from None


def _parse_private_key(pem: bytes) -> ec.EllipticCurvePrivateKey:
    try:
        key = serialization.load_pem_private_key(pem, None)
    except ValueError, TypeError:
        raise BadCertificate("this is no private key in PEM form, or it has a password") from None
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise BadCertificate("this is no ECDSA key")
    return key


def _attribute_values(name: x509.Name, kind: x509.ObjectIdentifier) -> list[str]:
    return [str(attribute.value) for attribute in name.get_attributes_for_oid(kind)]
