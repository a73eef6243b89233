"""Makes a Compose project part of a scenario."""
