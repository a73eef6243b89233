"""Defines the testbed interface, and the code that its simulated and live implementations share."""
