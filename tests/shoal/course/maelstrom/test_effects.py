"""A run passes only if its faults have acted and no limit has cut it. No option is ignored in silence."""

import random
from functools import partial

import pytest

from shoal.course.maelstrom.adversary import Adversary
from shoal.course.maelstrom.faults import KINDS, FaultStepGenerator
from shoal.judge import History
from tests.shoal.course.maelstrom.runs import run
from tests.shoal.course.maelstrom.test_command import typed

pytestmark = pytest.mark.slow

IDS = """
import json, sys
for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    body, node = message["body"], message["dest"]
    print("got", body, file=sys.stderr, flush=True)
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "id": f"{node}-{count}"}
    print(json.dumps({"src": node, "dest": message["src"], "body": answer}), flush=True)
"""


@pytest.fixture
def ids(tmp_path):
    """The options for a program that repeats its ids after a crash."""
    (tmp_path / "ids.py").write_text(IDS)
    return f"-w unique-ids --bin {tmp_path}/ids.py --node-count 1"


@pytest.mark.long
def test_a_short_run_never_passes_a_program_that_any_crash_breaks(ids):
    codes = [typed(f"{ids} --time-limit 10 --nemesis crash --seed {seed}")[0] for seed in range(10)]
    assert 0 not in codes
    assert codes.count(1) >= 9


@pytest.mark.parametrize(
    ("kind", "nodes", "said"),
    [
        ("partition", 1, "--nemesis generated no fault"),
        ("partition", 3, "right"),
        *(
            (kind, 3, "no fault of --nemesis touched")
            for kind in ("loss", "duplicate", "latency", "late-copy")
        ),
    ],
)
def test_faults_among_nodes_that_never_talk(kind, nodes, said):
    assert said in str(run("echo", "echo.py", kind, nodes=nodes).verdict)


def test_a_lull_does_not_hide_that_the_other_faults_touched_nothing():
    assert "no fault of --nemesis touched" in str(run("echo", "echo.py", "loss", "lull").verdict)


@pytest.mark.parametrize(
    "kind",
    KINDS,
)
@pytest.mark.long
def test_each_kind_of_fault_is_counted(kind):
    assert "of which 0 " not in run("broadcast", "gossip.py", kind).figures["faults"]


@pytest.mark.parametrize("size", range(5, 13))
def test_each_node_of_a_ring_reaches_a_majority(size):
    names = [f"n{number}" for number in range(size)]
    faults = FaultStepGenerator(
        names, random.Random(0), float, 1, 1, Adversary((), random.Random, float, None)
    )
    cuts = (faults._random_link_cut("partition") for _ in range(99))
    links = next(cut.links for cut in cuts if "majority" in cut.text)
    for name in names:
        assert size / 2 < sum((name, other) not in links for other in names) < size


@pytest.mark.parametrize(
    ("name", "limit"),
    [
        ("network.MESSAGES_MAX", 20),
        ("run.History", partial(History, operations_max=20)),
        ("clients.LAST_REQUESTS_MAX", 0),
    ],
)
def test_a_limit_of_shoal_fails_nobody(monkeypatch, name, limit):
    monkeypatch.setattr(f"shoal.course.maelstrom.{name}", limit)
    verdict = run("broadcast", "gossip.py", availability=1.0).verdict
    assert (verdict.word, "lower --rate" in str(verdict)) == ("undecided", True)


@pytest.mark.parametrize(
    "more", ["--seeds 2", "--seeds 2 --clock real", "--nemesis crash --time-limit 30 --shrink"]
)
@pytest.mark.long
def test_the_logs_are_those_of_the_reported_run(ids, tmp_path_factory, more):
    out = tmp_path_factory.mktemp("out")
    _, said = typed(
        f"{ids} --time-limit 1 --logs {out}/logs --keep {out}/kept --log-stderr --log-net-send {more}"
    )
    logged, kept = ((out / folder / "n0.log").read_text().count("got") for folder in ("logs", "kept/logs"))
    assert logged == kept > 0
    assert "n0: got" in said
    assert "send {" in said


@pytest.mark.parametrize("option", ["--topology line", "--latency-dist uniform", "--nemesis-interval 2"])
def test_an_option_that_cannot_act_is_named(ids, option):
    code, said = typed(f"{ids} --time-limit 1 {option}")
    assert (code, f"{option.split()[0]} has no effect" in said) == (0, True)
