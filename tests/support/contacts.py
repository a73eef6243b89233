"""Reads the contacts of a script's containers from its testbed."""

from shoal import Swarm
from shoal.testbed.transcript import ContainerOutput


def output_of(swarm: Swarm) -> ContainerOutput:
    """Return what the testbed has recorded, without the lines."""
    return swarm.wait_for(swarm._session.testbed.read_container_output(with_lines=False))


def contacts_of(swarm: Swarm) -> set[str]:
    """Return each contact as "a > b", or as "a ? b" if it is only a lookup. Task names lose their ids."""
    output = output_of(swarm)
    assert not output.contacts_gap
    return {
        (" ? " if contact.is_lookup_only else " > ").join(
            name.rsplit(".", 1)[0] for name in (contact.caller, contact.callee)
        )
        for contact in output.contacts
    }
