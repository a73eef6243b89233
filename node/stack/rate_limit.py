"""Rate-limits a stack's ICMP errors with a token bucket per destination (RFC 1812 section 4.3.2.8).

The figures are Linux's (net/ipv4/icmp.c, inet_peer_xrlim_allow): one error a second, and six at
once, so that a traceroute with three probes a hop never waits.
"""

INTERVAL_S = 1.0
BURST = 6
DESTINATIONS_MAX = 1024


class IcmpRateLimiter:
    """Limits the rate of a stack's ICMP errors, with one token bucket per destination."""

    def __init__(self) -> None:
        self._full_at: dict[bytes, float] = {}
        """When each destination's bucket is full again; those that are missing are full."""

    def try_acquire(self, destination: bytes, now: float) -> bool:
        """Return whether the rate limit allows an ICMP error to ``destination`` now; if so, count it."""
        full_at = max(self._full_at.pop(destination, now), now)
        if full_at - now > (BURST - 1) * INTERVAL_S:
            self._full_at[destination] = full_at
            return False
        if len(self._full_at) >= DESTINATIONS_MAX:
            del self._full_at[next(iter(self._full_at))]
        self._full_at[destination] = full_at + INTERVAL_S
        return True
