"""Uses the Engine API of a testbed as the docker command does."""
