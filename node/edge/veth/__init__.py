"""Carries frames between the veth interfaces of real containers and the switchboard."""
