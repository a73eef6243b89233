"""The diagram calls a message lost if a fault has dropped it, however close to the end of the run."""

from functools import partial
from pathlib import Path
from typing import Any

import pytest

from shoal.course.maelstrom import steps
from shoal.course.maelstrom.diagram import RunSequenceDiagram
from shoal.course.maelstrom.network import Latency
from shoal.course.maelstrom.play import play
from shoal.course.maelstrom.programs.choose import choose
from shoal.course.maelstrom.schedules.schedule import parse_schedule
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.transcript import RecordedRun
from shoal.course.maelstrom.workloads.workload import Options
from shoal.scenario.schema.values import Seconds

PROGRAM = """
import json, sys

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id"), "id": 1}
    sent = {"n2": {"type": "news"}, "n3": {"type": "news"}} if body["type"] == "generate" else {}
    if "msg_id" in body:
        sent[message["src"]] = answer
    for target, content in sent.items():
        print(json.dumps({"src": message["dest"], "dest": target, "body": content}), flush=True)
"""
ASK = steps.Ask(nodes=("n1",), body={"type": "generate"})
WAIT = steps.Wait(lasts=Seconds(0.05))
SEARCH = (steps.Search(faults=("drop",)), steps.Send(nodes=ASK.nodes, body=ASK.body))
UNDER_WAY = "still on its way when the run ends"
CASES: dict[str, tuple[dict[str, Any], str]] = {
    "partition": ({"script": (steps.Partition(nodes=("n3",)), ASK, WAIT)}, "lost to n3"),
    "dead receiver": ({"script": (steps.Kill(nodes=("n2",)), ASK, WAIT)}, "lost to n2"),
    "loss": ({"script": (steps.Loss(rate=1), ASK)}, "lost"),
    "slow link": (
        {"script": (ASK, steps.Ask(at=Seconds(1), body={"type": "read"})), "latency": Latency(5)},
        UNDER_WAY,
    ),
    "dropped in a search": (
        {"script": SEARCH, "schedule": parse_schedule("drop@2"), "latency": Latency(5)},
        f"lost to n2; {UNDER_WAY}, to n3",
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_the_diagram_says_why_a_message_has_not_arrived(case: str, tmp_path: Path) -> None:
    options, remark = CASES[case]
    (tmp_path / "main.py").write_text(PROGRAM)
    settings = Settings("unique-ids", Options(("n1", "n2", "n3"), 1), time_limit_s=0, **options)
    played = RecordedRun.play_and_record(partial(play, settings, choose(str(tmp_path / "main.py"), ()), 0))
    text = "\n".join(RunSequenceDiagram(settings, played).terminal_lines())
    assert f"news ({remark}; n1 to each of n2, n3)" in text, text
