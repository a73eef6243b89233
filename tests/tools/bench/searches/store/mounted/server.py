"""A replica of the key-value store. Usage: server.py NAME"""

import asyncio
import contextlib
import json
import os
import sys

from net import DATA, call, replace_file, serve

NAME = sys.argv[1]
LOG = f"{DATA}/log.jsonl"


class Replica:
    def __init__(self) -> None:
        self.data, self.epoch, self.seq = {}, 0, 0
        self.view = {"epoch": 0, "primary": None, "backup": None}
        self.ready = 0
        self.lock = asyncio.Lock()
        os.makedirs(DATA, exist_ok=True)
        if os.path.exists(LOG):
            with open(LOG) as file:
                for line in file:
                    try:
                        record = json.loads(line)
                    except ValueError:
                        break  # a write that the crash cut short
                    self.apply(record)
        self.rewrite()

    def apply(self, record: dict) -> None:
        self.epoch = record["epoch"]
        self.seq = record["seq"]
        self.data.update(record["data"])

    def state(self) -> dict:
        return {"epoch": self.epoch, "seq": self.seq, "data": self.data}

    def rewrite(self) -> None:
        replace_file("log.jsonl", json.dumps(self.state()) + "\n")

    def commit(self, record: dict) -> None:
        with open(LOG, "a") as file:
            file.write(json.dumps(record) + "\n")
            file.flush()
            os.fsync(file.fileno())
        self.apply(record)

    def is_primary(self) -> bool:
        return self.view["primary"] == NAME and self.view["epoch"] == self.epoch

    async def replicate(self, data: dict) -> None:
        """Returns once the backup has all that we have."""
        backup = self.view["backup"]
        if backup:
            reply = await call(backup, {"op": "forward", "epoch": self.epoch, "seq": self.seq, "data": data})
            if reply.get("error") == "behind":
                reply = await call(backup, {"op": "transfer", **self.state()})
            if "error" in reply:
                raise ConnectionError(reply["error"])

    def as_backup(self, message: dict) -> dict:
        theirs, ours = (message["epoch"], message["seq"]), (self.epoch, self.seq)
        if theirs < ours:
            return {"error": "old epoch"}
        record = {key: message[key] for key in ("epoch", "seq", "data")}
        if message["op"] == "transfer":
            self.data = {}
            self.apply(record)
            self.rewrite()
        elif message["data"] and theirs == (self.epoch, self.seq + 1):
            self.commit(record)
        elif theirs != ours:
            return {"error": "behind"}
        return {}

    async def handle(self, message: dict) -> dict:
        if message["op"] in ("forward", "transfer"):
            return self.as_backup(message)
        async with self.lock:
            if not self.is_primary():
                return {"error": "not primary"}
            try:
                if message["op"] == "put":
                    data = {message["key"]: message["value"]}
                    self.commit({"epoch": self.epoch, "seq": self.seq + 1, "data": data})
                    await self.replicate(data)
                    return {"value": "OK"}
                if message["op"] == "get":
                    value = self.data.get(message["key"], "")
                else:
                    value = " ".join(v for k, v in self.data.items() if k.startswith(message["key"]))
                await self.replicate({})
                return {"value": value}
            except OSError as error:
                return {"error": f"backup: {error!r}"}

    async def ping(self) -> None:
        view = await call("view", {"op": "ping", "name": NAME, "ready": self.ready})
        if view["epoch"] != self.view["epoch"] or (view["primary"] == NAME and self.ready != view["epoch"]):
            async with self.lock:
                if view["epoch"] != self.view["epoch"]:
                    print("view", view, flush=True)
                self.view = view
                if view["primary"] == NAME and view["epoch"] >= self.epoch:
                    if view["epoch"] > self.epoch:
                        self.commit({"epoch": view["epoch"], "seq": self.seq, "data": {}})
                    await self.replicate({})
                    self.ready = view["epoch"]


async def main() -> None:
    replica = Replica()
    await serve(replica.handle)
    print("listening", flush=True)
    while True:
        with contextlib.suppress(OSError):
            await replica.ping()
        await asyncio.sleep(0.25)


asyncio.run(main())
