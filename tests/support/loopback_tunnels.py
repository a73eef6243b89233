"""Connects the tunnels of a ready client straight to a server on this machine, without a cluster."""

import os
import socket


def connect_on_loopback(tunnel, host, port):
    """Put a TCP connection in the place of a new tunnel, which then closes the drivers' files as in a run."""
    with socket.create_connection((host, port)) as connection:
        os.dup2(connection.fileno(), tunnel.fileno(), inheritable=False)
