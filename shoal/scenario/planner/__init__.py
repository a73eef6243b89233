"""`shoal try`: derives experiments from a Compose project, and hands their steps to a Run."""
