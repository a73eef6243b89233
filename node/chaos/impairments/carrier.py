"""Defines the fault that takes the links of containers down. link_faults.py applies it."""

from dataclasses import dataclass

from ..kinds import Kind, Plane


@dataclass(frozen=True)
class LinkDown(Kind):
    """A fault that takes the carrier from the interfaces of containers, so that no frame passes them."""

    planes = (Plane.CONTAINERS,)
    breaks_connections = True

    def describe(self) -> str:
        """Return the phrase that describes this fault to users."""
        return "link down"
