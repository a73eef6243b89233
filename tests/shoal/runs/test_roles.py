"""Steps, chaos and scripts aim at the container that a watch names."""

import pytest

import shoal
from shoal.engines.simulator.play import play
from shoal.report.summary import summary
from shoal.runs.observers.leaders import describe_split_brain, find_rival_leaders
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.results.result import WatchAnswer

SYSTEM = """
title: t
networks: {app: {}}
containers:
  aa: {on: node-1, network: app, restart: always, environment: {ROLE: replica}}
  bb: {on: node-2, network: app, restart: always, environment: {ROLE: master}}
  cc: {on: node-3, network: app, restart: always, environment: {ROLE: replica}}
watch:
  role: {containers: [aa, bb, cc], command: [sh, -c, "echo role:$ROLE; echo more"], pattern: 'role:(\\w+)'}
"""
PING = "traffic: [{from: aa, to: bb, every: 250ms}]\n"


def played(rest):
    return play(parse(SYSTEM + rest)).result


@pytest.mark.parametrize(
    ("step", "what"),
    [
        ("kill, container: role=master, for: 1s", "docker kill bb for 1s"),
        ("pause, node: role=master, for: 1s", "node-2 freezes for 1s"),
        (
            "partition, containers: [role=master], to: [aa, bb, cc], for: 1s",
            "cut between bb and aa,cc for 1s",
        ),
        ("partition, groups: [[role=master], [node-1, node-2]], for: 1s", "cut node-2 | node-1 for 1s"),
        ("expect, from: aa, to: role=master, reachable: true", "expect: aa reaches bb"),
    ],
)
def test_a_step_aims_at_a_role_or_its_host(step, what):
    result = played(f"{PING}timeline: [{{at: 1s, do: {step}}}]")
    assert result.verdict, result.verdict
    assert (result.steps[0].what, result.steps[0].aimed) == (what, {"role=master": "bb"})


@pytest.mark.parametrize(
    ("role", "reason"),
    [("role=replica", "2 containers have role=replica"), ("role=king", "no container has")],
)
def test_a_role_of_none_or_several_is_undecided(role, reason):
    result = played(f"timeline: [{{at: 1s, do: kill, container: {role}}}]")
    assert (result.verdict.word, result.faults) == ("undecided", ())
    assert reason in result.undecided[0]
    assert 'bb says "master"' in result.undecided[0]


def test_a_role_is_looked_up_at_its_step_and_not_in_old_answers():
    result = played("""timeline:
    - {at: 1.2s, do: kill, container: bb}
    - {at: 1.3s, do: exec, container: role=master, command: ["true"]}""")
    assert "no container has role=master" in result.undecided[0]


@pytest.mark.parametrize(
    ("subject", "said"),
    [("node: node-2", "node-2 is down"), ("container: bb", "container bb is not running")],
)
@pytest.mark.long
def test_a_watch_says_plainly_why_it_gets_no_answer(subject, said):
    result = played(f"timeline: [{{at: 1.5s, do: kill, {subject}, for: 2s}}]\nlasts: 6s")
    assert [answer.said for answer in result.answers if answer.container == "bb"] == [
        "master",
        said,
        "master",
    ]


def test_the_summary_shortens_the_error_messages_of_a_watch():
    scenario = parse(SYSTEM.replace("echo more", f"echo cannot {'x' * 200}; exit 1") + "lasts: 1s")
    assert f"role in aa: cannot {'x' * 30}... (0.0 s)" in summary(scenario, play(scenario).result)


@pytest.mark.long
def test_the_timeline_stands_still_during_a_wait():
    result = played("""timeline:
    - {at: 1s, do: kill, container: role=master, for: 5s}
    - {at: 1s, do: wait, until: role=master, count: 1}
    - {at: 3s, do: exec, container: role=master, command: ["true"]}
    - {at: 3s, do: wait, until: role=master, containers: [aa], within: 2s}""")
    assert result.steps[2].began == pytest.approx(8, abs=0.5)
    (failure,) = result.failures
    assert failure.sentence.endswith('until role=master in aa: no container has it (aa says "replica")')


@pytest.mark.long
def test_chaos_aims_at_a_role_and_waits_for_it():
    chaos = "chaos: [{containers: [role=master], do: [%s], every: [1s, 1s], for: [2s, 2s], until: 3s}]"
    for kind in ("kill", "partition"):
        result = played(PING + chaos % kind)
        assert result.verdict, result.verdict
        assert {step.aimed["role=master"] for step in result.steps} == {"bb"}


@pytest.mark.parametrize(
    ("rest", "reason"),
    [
        ("timeline: [{at: 1s, do: kill, node: rule=master}]", 'there is no watch "rule"'),
        ("timeline: [{at: 1s, do: start, node: role=master}]", "what is down has no role"),
        ("timeline: [{at: 1s, do: wait, until: master}]", '"master" is no role'),
        ("timeline: [{at: 1s, do: wait, until: role=master, count: 4}]", "count is 4"),
        ("chaos: [{nodes: [x=y], do: [kill], every: [1s, 1s], for: [1s, 1s], until: 3s}]", 'no watch "x"'),
        ("traffic: [{from: role=master, to: aa}]", 'no container "role=master"'),
    ],
)
def test_a_wrong_role_is_refused(rest, reason):
    with pytest.raises(ScenarioError, match=reason):
        parse(SYSTEM + rest)


def test_two_leaders_are_marked_but_not_a_handover_or_shards():
    def answers(*rows):
        return [
            WatchAnswer(watch="r", container=c, said=said, at=at, until=to, ok=True)
            for c, said, at, to in rows
        ]

    split = answers(("a", "master", 0, 9), ("b", "slave", 0, 3), ("b", "master", 4, 20))
    assert [(rivalry.containers, rivalry.began, rivalry.ended) for rivalry in find_rival_leaders(split)] == [
        (("a", "b"), 4, 9)
    ]
    assert describe_split_brain(split) == "a and b still have r=master"
    assert not describe_split_brain(split + answers(("a", "slave", 10, 20)))
    assert not find_rival_leaders(
        answers(("a", "master", 0, 4), ("b", "slave", 0, 3), ("b", "master", 4, 20))
    )
    shards = answers(("a", "master", 0, 9), ("b", "master", 0, 9))
    assert (find_rival_leaders(shards), describe_split_brain(shards)) == ((), "")


def test_the_summary_leads_with_the_lost_writes():
    scenario = parse(
        SYSTEM
        + 'traffic: [{from: aa, model: set, every: 1s, add: [echo, "{value}"], read: [echo], settle: 1s}]\n'
        "lasts: 1.9s"
    )
    result = play(scenario).result
    assert "\n".join(summary(scenario, result, "again")).count("4 of 4 confirmed writes were lost") == 1
    shown = result.as_json()
    assert (shown["verdict"], shown["headline"]) == ("failed", "4 of 4 confirmed writes were lost")
    assert [operation["is_lost"] for operation in shown["workloads"][0]["operations"]].count(True) == 4


def test_a_script_has_roles_and_workloads():
    with shoal.simulated(nodes=2) as swarm:
        some = [swarm.run(f"db-{n}", on=f"node-{n}", environment={"N": str(n)}) for n in (1, 2)]
        swarm.watch("n", some, ["sh", "-c", "echo $N"])
        assert swarm.find("n=2").host == "node-2"
        with pytest.raises(shoal.Undecided, match="no container has n=3"):
            swarm.do("kill", node="n=3")
        with pytest.raises(TimeoutError, match="no container has it"):
            swarm.do("wait", until="n=3", within=1)
        with pytest.raises(ValueError, match='did you mean "read"'):
            swarm.workload("set", some, add=["true", "{value}"], raed=["true"])
        with pytest.raises(shoal.Refused, match="real programs"):
            swarm.compose("compose.yaml")
        load = swarm.workload("set", some, add=["false", "{value}"], read=["true"])
        swarm.do("pause", container="n=1", seconds=1)
        swarm.sleep(1)
        assert "is not judged" in str(swarm.verdict())
        with pytest.raises(shoal.Undecided, match="no write was confirmed"):
            load.finish()


def test_a_failed_watch_shows_the_error_and_not_the_mark_below_it():
    script = "echo ERROR: no table t; echo LINE 1: select; echo '   ^'; exit 1"
    result = played(f'  rows: {{containers: [aa], command: [sh, -c, "{script}"]}}\nlasts: 1s')
    assert [answer.said for answer in result.answers if answer.watch == "rows"] == ["ERROR: no table t"]


def test_steps_after_a_wait_keep_their_distance_although_earlier_steps_were_slow():
    result = played("""timeline:
    - {at: 0s, do: exec, container: aa, command: [sleep, "5"]}
    - {at: 0s, do: wait, until: role=master}
    - {at: 3s, do: exec, container: aa, command: ["true"]}""")
    assert result.steps[2].began - result.steps[1].ended == pytest.approx(3, abs=0.1)


def test_chaos_whose_role_nobody_has_does_not_blame_the_seed():
    result = played(
        "chaos: [{containers: [role=king], do: [kill], every: [1s, 1s], for: [1s, 1s], until: 2s}]"
    )
    assert result.undecided
    assert all("no container has role=king" in reason for reason in result.undecided)


def test_workloads_of_one_container_have_names_of_their_own():
    entry = "{from: aa, model: counter, add: [echo, OK], read: [echo], reads: 0, settle: 1s}"
    result = played(f"traffic: [{entry}, {entry}]\nlasts: 1s")
    assert [workload.name for workload in result.workloads] == ["counter from aa", "counter from aa (2)"]


@pytest.mark.parametrize("subject", ["node: node-2", "container: bb"])
def test_operations_in_a_container_that_is_down_have_failed(subject):
    result = played(f"""traffic: [{{from: bb, model: counter, add: [echo, OK], read: [echo], settle: 1s}}]
timeline: [{{at: 1.02s, do: kill, {subject}, for: 2s}}]""")
    assert {
        operation.outcome for operation in result.workloads[0].operations if 1.5 < operation.began < 2.5
    } == {"failed"}
