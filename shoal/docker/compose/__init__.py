"""Makes a Compose project part of a scenario. Begin with project.py; program/ runs Docker Compose."""
