"""Decides who is primary and who is backup."""

import asyncio
import json
import os
import time

from net import DATA, replace_file, serve

DEAD_AFTER = 1.0
view = {"epoch": 0, "primary": None, "backup": None, "acked": False}
seen = {}


def change(**fields: object) -> None:
    view.update(fields)
    replace_file("view.json", json.dumps(view))
    print("view", view, flush=True)


def alive(name: str | None) -> bool:
    return name in seen and time.monotonic() - seen[name] < DEAD_AFTER


def idle() -> str | None:
    return next((n for n in sorted(seen) if alive(n) and n not in (view["primary"], view["backup"])), None)


def reconsider() -> None:
    primary, backup, epoch = view["primary"], view["backup"], view["epoch"]
    if primary is None:
        if idle():
            change(epoch=epoch + 1, primary=idle(), acked=False)
    elif not alive(primary):
        if view["acked"] and alive(backup):
            change(epoch=epoch + 1, primary=backup, backup=idle(), acked=False)
    elif not alive(backup) and (backup or idle()):
        change(epoch=epoch + 1, backup=idle(), acked=False)


async def handle(message: dict) -> dict:
    if message["op"] == "ping":
        seen[message["name"]] = time.monotonic()
        if message["name"] == view["primary"] and message["ready"] == view["epoch"] and not view["acked"]:
            change(acked=True)
        reconsider()
    return view


def load_view() -> None:
    os.makedirs(DATA, exist_ok=True)
    if os.path.exists(f"{DATA}/view.json"):
        with open(f"{DATA}/view.json") as file:
            view.update(json.load(file))
    for name in (view["primary"], view["backup"]):
        if name:
            seen[name] = time.monotonic()


async def main() -> None:
    load_view()
    server = await serve(handle)
    await server.serve_forever()


asyncio.run(main())
