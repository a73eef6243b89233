"""A database of lists for simulated containers, with a client that stays alive: `db LEVEL [QUIRK]`."""

import asyncio
from unittest.mock import patch

from shoal.engines.simulator.play import play
from shoal.node.programs.table import PROGRAMS
from shoal.scenario.files.load import parse

LISTS = """model: list-append, begin: begin, append: "append {key} {value}", read: "read {key}",
  commit: {command: commit, failed: conflict}"""
SET = 'model: set, add: "append 1 {value}", read: "read 1"'


class Database:
    """Its levels: committed, snapshot, and serial, which also refuses a commit after a stale read."""

    def __init__(self):
        self.lists, self.starts, self.running, self.most_at_once = {}, 0, set(), 0

    async def main(self, process):
        self.running.add(task := asyncio.current_task())
        self.most_at_once = max(self.most_at_once, len(self.running))
        try:
            return await self._talk(process)
        finally:
            self.running.discard(task)

    async def _talk(self, process):
        _, level, quirk = (*process.arguments, "")[:3]
        self.starts += 1
        snapshot, writes, read, count = None, {}, set(), 0
        while line := await process.stdin.read_line():
            function, key, value = (*line.decode().split(), "", "")[:3]
            count, reply = count + 1, "OK"
            process.stdout.write("reconnecting\n" if quirk == "stray" and count == 9 else "")
            if quirk == "redirects" and count % 3 == 0:
                process.stdout.write("-> Redirected to slot [449] located at 10.0.0.2:7001\n" * 2)
            await process.clock.sleep(3 if quirk == "late" and count == 5 else 0.002)
            if quirk == "recovers" and 3 < self.starts < 48 and function == "append":
                process.stdout.write("ERROR: still loading\n")
                continue
            if quirk == "dies" and count == 5:
                return 1
            if function == "begin":
                snapshot, writes, read = dict(self.lists), {}, set()
            elif function == "last":
                reply = "".join(self.lists.get("1" if quirk == "misplaces" else key, ())[-1:])
            elif function == "read":
                read.add(key)
                seen = self.lists if snapshot is None or level == "committed" else snapshot
                reply = " ".join(seen.get(key, ()) + writes.get(key, ()))
            elif function == "append" and snapshot is None:
                self.lists[key] = (*self.lists.get(key, ()), value)
            elif function == "append" and quirk == "refuses" and int(value) % 7 == 0:
                reply, snapshot = "ERROR: deadlock", None  # like MariaDB, it leaves the transaction
            elif function == "append":
                writes[key] = (*writes.get(key, ()), value)
            elif function == "commit":
                checked = {*writes, *(read if level == "serial" else ())}
                if any(snapshot.get(checked_key) != self.lists.get(checked_key) for checked_key in checked):
                    reply = "conflict"
                else:
                    self.lists |= {
                        written_key: self.lists.get(written_key, ()) + values
                        for written_key, values in writes.items()
                    }
                snapshot, writes = None, {}
            process.stdout.write(f"{reply}\n" * (1 + (quirk == "chatty" and count == 5)))
        return 0

    def scenario(self, client, workload, more="lasts: 1s"):
        return parse(f"""
title: t
nodes: 1
containers: {{app: {{on: node-1, restart: always, command: [sleep, "999"]}}}}
traffic: [{{from: app, client: [db, {client}], {workload}}}]
{more}""")

    def played(self, *given):
        with patch.dict(PROGRAMS, db=self.main):
            return play(self.scenario(*given)).result
