"""Chooses the date that a guest's wall clock shows at boot.

A constant date would fall outside the validity of the user's TLS certificates (RFC 5280, 4.1.2.5). The
current date would make each run of a seed different. So Shoal uses the moment at which the user first played
the same files and images: every certificate in them had been issued by then.
"""

import re
import warnings
from collections.abc import Iterable
from pathlib import Path

from cryptography import x509

from shoal.engines.guest.inputs import sha256_of_values
from shoal.engines.guest.kernel.build import CACHE
from shoal.node.builtin_images.layers import build_folder_once

CERTIFICATE = re.compile(rb"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")
RACE_S = 60
"""How many seconds in the future a stored date may lie, because a concurrent command may have stored it."""


def certificate_validity_dates(data: bytes) -> set[int]:
    """Return the Unix times at which the PEM certificates in some bytes become valid or invalid."""
    dates = set()
    for text in CERTIFICATE.findall(data):
        try:
            with warnings.catch_warnings(action="ignore"):  # old authorities have odd serial numbers
                certificate = x509.load_pem_x509_certificate(text)
            dates.add(int(certificate.not_valid_before_utc.timestamp()))
            dates.add(int(certificate.not_valid_after_utc.timestamp()) + 1)
        except ValueError, x509.InvalidVersion:
            continue  # a placeholder or a broken certificate is invalid at any date
    return dates


def guest_clock_start_date(content: str, deadlines: Iterable[int], now: int) -> int:
    """Return the Unix time to which a guest's clock is set at boot. Raises NodeError.

    ``content`` is a hash of the run's files. To keep runs reproducible, the first call for a hash caches
    ``now``, and later calls return the cached time. ``deadlines`` are the times at which certificates in the
    files become valid or expire; once a deadline has passed, a new time is cached.
    """

    def write_date(folder: Path) -> None:
        (folder / "date").write_text(str(now))

    passed = sorted(deadline for deadline in deadlines if deadline <= now)
    folder = build_folder_once(CACHE / "dates" / sha256_of_values(content, passed), write_date)
    text = (folder / "date").read_text()
    if text.isdecimal() and int(text) <= now + RACE_S:
        return int(text)
    write_date(folder)  # this machine has lost power, or its clock was set back
    return now
