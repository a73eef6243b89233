"""A counter and a dictionary, replicated by pysyncobj as its README shows.

python pysyncobj_member.py LENGTH ME OTHER ...

Values in the dictionary are filled up to LENGTH characters.
"""

import sys

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, SyncObjException
from pysyncobj.batteries import ReplCounter, ReplDict
from requests_as_lines import Failed, serve

length = int(sys.argv[1])
me, *others = (f"{name}:4321" for name in sys.argv[2:])
counter, values = ReplCounter(), ReplDict()
SyncObj(me, others, SyncObjConf(journalFile="/journal"), consumers=[counter, values])


def replicate(change, *arguments):
    """Wait until a change is replicated. Its documentation says which errors mean that nothing happened."""
    try:
        return change(*arguments, sync=True)
    except SyncObjException as error:
        if error.errorCode == FAIL_REASON.UNKNOWN_OUTCOME:
            raise TimeoutError("unknown outcome") from None
        raise Failed(f"reason {error.errorCode}") from None


serve(
    {
        "add": lambda key, _: replicate(counter.inc),
        "write": lambda key, value: replicate(values.set, key, value.ljust(length)),
        "read": lambda key, _: values.get(key, "").strip(),
        "state": lambda key, _: [counter.get(), values.get("value", "").strip()],
    }
)
