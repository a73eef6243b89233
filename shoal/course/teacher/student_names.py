"""Chooses the name whose values a submission is graded with.

A student works with the values of the name that she gave to `shoal lab start`, and the learning platform may
know her by another. That must cost her nothing, but a copy of another student's folder must not pay.
"""

import enum
import itertools
import re
import unicodedata
from collections.abc import Iterator, Sequence

from shoal.course.students import is_same_name

WORDS_MAX = 6
"""How many words of a name are combined into shorter forms."""
_PLAIN_LETTERS = str.maketrans(
    {"ø": "o", "ł": "l", "đ": "d", "ð": "d", "\u0131": "i", "æ": "a", "œ": "o", "þ": "th"}
)
_APOSTROPHES = "'\u2019"


class Claim(enum.Enum):
    """Whose name the one in student.yaml is."""

    OWN = "own"
    UNCLEAR = "unclear"
    ANOTHERS = "another student's"


def judge_claim(name: str, members: Sequence[str], *, has_other_owner: bool) -> Claim:
    """Decide whether the ``members`` of a submission may have started the lab with ``name``."""
    if any(is_same_name(name, member) for member in members):
        return Claim.OWN
    if any(is_form_of(name, member) for member in members):
        return Claim.UNCLEAR if has_other_owner else Claim.OWN
    return Claim.ANOTHERS if has_other_owner else Claim.UNCLEAR


def is_form_of(name: str, other: str) -> bool:
    """Return whether two names differ only in order, spelling and further words, such as a middle name."""
    for some, more in itertools.permutations((_plain_words(name), _plain_words(other))):
        if len(some) > 1 and set(some) <= set(more):
            return True
        # Canvas joins the words of a name, with the family name first.
        if len(some) > 1 and len(more) == 1 and all(word in more[0] for word in some):
            return True
        if len(some) == 1 and any(sorted(some[0]) == sorted("".join(part)) for part in _parts_of(more)):
            return True
    return False


def shorter_forms(name: str) -> Iterator[str]:
    """Yield a name, and then each choice of two or more of its words."""
    yield name
    yield from map(" ".join, _parts_of(name.split()))


def _parts_of(words: Sequence[str]) -> Iterator[tuple[str, ...]]:
    for count in range(2, WORDS_MAX + 1):
        yield from itertools.combinations(words[:WORDS_MAX], count)


def _plain_words(name: str) -> list[str]:
    """Return the words of a name without initials, and with one spelling for Müller, Mueller and Muller."""
    signs = unicodedata.normalize("NFKD", name).casefold().translate(_PLAIN_LETTERS)
    text = "".join(sign for sign in signs if not unicodedata.combining(sign) and sign not in _APOSTROPHES)
    words = re.findall(r"[^\W_]+", re.sub(r"(?<=[aou])e", "", text))
    return [word for word in words if not re.fullmatch("[a-z]", word)]
