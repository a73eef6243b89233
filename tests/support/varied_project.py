"""A Compose project that fails only with the second value of a variable."""

PROJECT = """
services:
  app:
    image: alpine:built-in
    command: [sh, -c, 'echo ${MODE:?}; sleep 999']
    stop_signal: SIGKILL
    deploy: {replicas: '${COPIES:-1}'}
"""
SCENARIO = """
title: t
nodes: 1
compose: ./compose.yaml
variables: {MODE: [calm, PANIC], %s}
judge: [{printed: PANIC, at_most: 0}]
lasts: 1s
"""


def write_project(folder, more_variables=""):
    """Write the project and its scenario, and return the path of the scenario."""
    (folder / "compose.yaml").write_text(PROJECT)
    (folder / "it.yaml").write_text(SCENARIO % more_variables)
    return folder / "it.yaml"
