"""python -m shoal.web CLUSTER: serves the page of `shoal up` on the listening socket passed as stdin."""

import asyncio
import os
import socket
import sys

from shoal.cluster.record import ClusterError
from shoal.web.address import TOKEN_VARIABLE
from shoal.web.server import LivePageServer
from shoal.web.sources import ClusterPageSource

if __name__ == "__main__":
    try:
        server = LivePageServer(
            ClusterPageSource(sys.argv[1]), os.environ.pop(TOKEN_VARIABLE), is_read_only=False
        )
        asyncio.run(server.serve(socket.socket(fileno=0)))
    except ClusterError as error:
        sys.exit(str(error))
