"""A member of a replicated set. It answers each line `add VALUE` or `read` on port 7001."""

import socket
import socketserver

from pysyncobj import SyncObj, SyncObjConf, SyncObjException, replicated

LEADER = 2


class Values(SyncObj):
    """The set. Reads go through the log, too."""

    def __init__(self, name: str) -> None:
        conf = SyncObjConf(
            journalFile="/data/journal",
            fullDumpFile="/data/dump",
            bindAddress="0.0.0.0:7000",
            connectionRetryTime=0.5,
            dnsCacheTime=0,
            dnsFailCacheTime=0,
            onStateChanged=self._log_state,
        )
        others = [f"{other}:7000" for other in ("n1", "n2", "n3") if other != name]
        super().__init__(f"{name}:7000", others, conf)
        self.values = []

    def _log_state(self, _old: int, new: int) -> None:
        if new == LEADER:
            print("leads term", self._getTerm(), flush=True)

    @replicated
    def add(self, value: str) -> str:
        """Add a value."""
        self.values.append(value)
        return "OK"

    @replicated
    def read(self) -> str:
        """Return all values."""
        return " ".join(self.values)


class Client(socketserver.StreamRequestHandler):
    """The connection of a client."""

    def handle(self) -> None:
        """Answer its lines."""
        for line in self.rfile:
            verb, *arguments = line.decode().split()
            try:
                reply = {"add": values.add, "read": values.read}[verb](*arguments, sync=True, timeout=4)
            except SyncObjException as error:
                reply = f"error: {error.errorCode}"
            self.wfile.write(f"{reply}\n".encode())


values = Values(socket.gethostname())
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", 7001), Client).serve_forever()
