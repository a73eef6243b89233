"""Says what the processor's architecture rules out."""

import platform


def why_no_guest_kernel() -> str:
    """Return why the guest kernel can never run on this machine, or "". The caller adds its own advice."""
    if (machine := platform.machine()) == "x86_64":
        return ""
    return f"the guest kernel runs only on x86-64, and this machine is {machine}"
