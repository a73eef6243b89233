"""Connects a node with the real world: the only folder with sockets, files, signals and servers."""

import os

# gRPC reads this on import. Failed calls raise exceptions here, so gRPC's own log lines on stderr would only
# be noise.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
