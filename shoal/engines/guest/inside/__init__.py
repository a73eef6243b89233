"""The part of Shoal that runs inside the guest, starting as its PID 1."""
