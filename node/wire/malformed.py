"""The exception that all packet parsers raise for invalid input."""


class MalformedPacket(ValueError):
    """Raised by every parse() for an invalid packet. Callers catch it and count a drop."""
