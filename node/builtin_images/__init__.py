"""Makes the file systems of the built-in images from this machine's programs and the system's packages."""
