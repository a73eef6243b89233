"""Keeps the failed workloads of this process until the user's code has read them.

A result can be read after its swarm has ended. So the pytest plugin reports what is left at the end of each
test, and the rest sets the exit code of the process.
"""

import os
from collections.abc import Collection

from shoal.scripting.check_at_exit import check_at_exit
from shoal.system.masking.known import known_secrets

ADVICE = "Check the result of finish(): assert result.verdict, or assert not result.verdict if it must fail."

UNREAD: dict[object, str] = {}
"""The description of each failure that has been neither read nor reported, by its workload."""


def take_report(keep: Collection[object] = ()) -> str:
    """Remove all unread failures except those of the workloads ``keep``, and describe them; "" if none."""
    taken = [UNREAD.pop(workload, "") for workload in list(UNREAD) if workload not in keep]
    if not any(taken):
        return ""
    return known_secrets.mask_text("\n".join([*taken, ADVICE]))


check_at_exit(take_report)
os.register_at_fork(after_in_child=UNREAD.clear)  # the parent reports its own failures
