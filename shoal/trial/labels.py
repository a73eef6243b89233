"""Words the names and effects of experiments for people.

JSON, saved scenarios and the names of JUnit cases keep the released labels, because programs compare them.
"""

import re

DISPLAYED = {
    "fails meanwhile": "fails during the fault",
    "hangs meanwhile": "hangs during the fault",
    "away while callers start": "down when its clients start",
    "restart while nobody calls": "restart while idle",
    "drop everything": "drop all packets",
    "lose host": "loss of its host",
}
_LABEL = re.compile(rf'(?:^|(?<=: ))(?:{"|".join(DISPLAYED)})(?=$|[:"])')


def for_display(text: str) -> str:
    """Replace the released labels in a text of Shoal's own, such as "db: lose host"."""
    return _LABEL.sub(lambda label: DISPLAYED[label[0]], text)
