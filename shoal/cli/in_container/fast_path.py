"""Runs the service fast-path of compose.yaml. Its socket lies in the volume that the hosts share."""

import signal
import sys
from pathlib import Path

from shoal.node.edge.fast_path.process import listen, serve


def main() -> None:
    """Serve the hosts until Docker stops the container."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    serve(Path.home(), listen(Path.home()), needs_heartbeats=True)


if __name__ == "__main__":
    main()
