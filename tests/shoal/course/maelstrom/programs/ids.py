"""unique-ids, blocking. Wrong: "counter", which begins anew after a restart, and "clock"."""

import sys
import time
import uuid

from blocking import Node

node, how, given = Node(), sys.argv[1:], 0


@node.on("generate")
def generate(source, body):
    global given
    given += 1
    if how == ["counter"]:
        return {"id": f"{node.name}-{given}"}
    return {"id": int(time.time() * 10) if how == ["clock"] else str(uuid.uuid4())}


node.run()
