"""Sorts millions of times in little memory."""

from array import array
from collections import defaultdict
from collections.abc import Sequence


def order_by_time(times: Sequence[float]) -> Sequence[int]:
    """Return the positions of these times, from the earliest to the latest. Equal times keep their order.

    ``sorted`` needs about 70 bytes for each item, so it gets only one second at a time.
    """
    by_second = defaultdict[int, array[int]](lambda: array("I"))
    for index, at in enumerate(times):
        by_second[int(at)].append(index)
    order = array("I")
    for second in sorted(by_second):
        order.extend(sorted(by_second.pop(second), key=times.__getitem__))
    return order
