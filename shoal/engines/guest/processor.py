"""Reads the properties of this machine's processor that decide whether a run in the guest can be replayed."""

import re
from pathlib import Path

from shoal.system.machine.installation import manual_page

CPUINFO = Path("/proc/cpuinfo")


def processor_identity() -> list[str]:
    """Return the parts of /proc/cpuinfo that give the CPU model and whether `cpuid` can be trapped."""
    text = CPUINFO.read_text().partition("\n\n")[0]
    return re.findall(r"^(?:vendor_id|cpu family|model|stepping)\s*:.*|\bcpuid_fault\b", text, re.MULTILINE)


def can_hide_random_instructions() -> bool:
    """Return whether the guest kernel can tell programs that the processor lacks `rdrand` and `rdseed`."""
    return "cpuid_fault" in processor_identity()


def advice_for_differing_replay() -> str:
    """Return where a user should look for the reason why a seed gave two different runs in the guest."""
    advice = f"see {manual_page('reference/experiments/guest-kernel.md')}"
    if not can_hide_random_instructions():
        advice += (
            ".\nA possible cause: this processor lacks cpuid_fault, so programs can take random numbers "
            "directly from it"
        )
    return advice
