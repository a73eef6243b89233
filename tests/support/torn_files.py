"""Unsynced calls on a file, and what a real disk can have afterwards. It knows nothing of Shoal's model."""

import random

Call = tuple[str, int, int]
"""("write", offset, length), ("truncate", size, 0) or ("allocate", offset, length)."""
Case = tuple[int, list[Call]]
"""The synced size, and the calls. The synced bytes are A, those of the calls B, C ..."""
A, B, C, ZERO = b"A", b"B", b"C", b"\0"

KNOWN: dict[str, tuple[Case, set[bytes]]] = {
    "record": ((16, [("write", 16, 16)]), {A * 16, A * 16 + ZERO * 16, A * 16 + B * 16}),
    "new file": ((0, [("write", 0, 16)]), {b"", B * 16}),
    "two records": ((0, [("write", 0, 4), ("write", 4, 6)]), {b"", B * 4, B * 4 + ZERO * 6, B * 4 + C * 6}),
    "two sectors": ((0, [("write", 0, 1000)]), {b"", B * 512, B * 512 + ZERO * 488, B * 1000}),
    "into a new block": (
        (4090, [("write", 4090, 12)]),
        {A * 4090, A * 4090 + ZERO * 6, A * 4090 + B * 6, A * 4090 + B * 12},
    ),
    "longer": ((7, [("write", 0, 8)]), {A * 7, A * 7 + ZERO, B * 7, B * 8}),
    "two blocks": ((4100, [("write", 0, 4100)]), {A * 4100, A * 4096 + B * 4, B * 4096 + A * 4, B * 4100}),
    "grown": ((0, [("truncate", 9000, 0)]), {b"", ZERO * 9000}),
    "shrunk": ((9000, [("truncate", 10, 0)]), {A * 9000, A * 10}),
    "reserved": ((0, [("allocate", 0, 2000), ("write", 0, 4)]), {b"", ZERO * 2000, C * 4 + ZERO * 1996}),
    "rewritten": ((7, [("truncate", 0, 0), ("write", 0, 9)]), {A * 7, b"", C * 9}),
}
"""All outcomes of some cases."""


def random_case(rng: random.Random) -> Case:
    """Return up to 5 calls, or a long row of appends."""

    def number() -> int:
        return rng.choice((1, 16, 512, 4096, rng.randint(1, 600), rng.randint(1, 9000)))

    case: Case = (rng.choice((0, number())), [])
    is_log = rng.random() < 0.1
    for _ in range(70 if is_log else rng.randint(1, 5)):
        size = len(versions(case)[-1]) if not is_log else case[0] + sum(call[2] for call in case[1])
        append = ("write", size, rng.randint(1, 200) if is_log else number())
        others = [
            ("write", rng.choice((0, number())), number()),
            ("truncate", rng.choice((0, number())), 0),
            ("allocate", 0, number()),
        ]
        case[1].append(append if is_log else rng.choice((append, append, *others)))
    return case


def data_of(index: int, length: int) -> bytes:
    """Return what a call writes."""
    return bytes([B[0] + index]) * length


def versions(case: Case) -> list[bytes]:
    """Return the content at the sync, and after each call."""
    found = [A * case[0]]
    for index, (kind, at, length) in enumerate(case[1]):
        last = found[-1].ljust(at + length, ZERO)
        written = last[:at] + data_of(index, length) + last[at + length :]
        found.append({"write": written, "truncate": last[:at], "allocate": last}[kind])
    return found


def check(case: Case, left: bytes) -> None:
    """Assert that the size is one that a disk can have, and that each sector is as it once was."""
    had, size = versions(case), len(left)
    appended = [
        range(max(at, len(before)), at + length)
        for (kind, at, length), before in zip(case[1], had, strict=False)
        if kind == "write"
    ]
    is_sector = size % 512 == 0 and any(size in span for span in appended)
    assert is_sector or size in map(len, had), f"{case} cannot have {size} bytes"
    for at in range(0, size, 512):
        sector = left[at : at + 512]
        was = (version[at : at + len(sector)].ljust(len(sector), ZERO) for version in had)
        assert sector in was, f"{case} never had the sector {sector!r} at {at}"
