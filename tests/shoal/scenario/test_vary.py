"""`vary`, numbers with units, faults with the amount 0, and containers with `replicas`."""

import pytest
from click.testing import CliRunner

import shoal
from shoal.cli.commands.scenario import check
from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.scenario_project import ComposeReader
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.files.vary import quantity_of, read_grid

PAIR = """\
title: t
nodes: 2
networks: {app: {}}
containers:
  web: {on: node-1, network: app}
  probe: {on: node-2, network: app}
traffic: [{from: probe, to: web, every: 100ms, may_lose: 0}]
lasts: 3s
"""


@pytest.fixture
def written(tmp_path):
    def write(text, name="eval.yaml"):
        (tmp_path / name).write_text(text)
        return tmp_path / name

    return write


def all_points(file, **options):
    return [load(file, point=point, **options) for point in read_grid(file).points()]


def test_each_combination_is_a_scenario(written):
    file = written("""
vary: {loss: [0%, 0.7%], hosts: [2, 3]}
nodes: ${hosts}
timeline: [{at: 2s, do: loss, rate: "${loss}", for: "${hosts}0s"}]
""")
    found = [(each.timeline[0].rate, each.nodes, each.timeline[0].lasts) for each in all_points(file)]
    assert found == [(0, 2, 20), (0, 3, 30), (0.007, 2, 20), (0.007, 3, 30)]


def test_a_value_takes_the_type_of_its_place_and_other_names_stay(written):
    file = written("""
vary: {n: [2], version: [1.10], flag: [true], kind: [duplicate], hosts: [[node-1, node-2]], text: ["a: b"]}
nodes: ${n}
networks: {app: {internal: "${flag}"}}
containers:
  web:
    on: node-${n}
    command: [echo, "${n}", "${version}", "${flag}", "${text}", "${HOME} $n ${n:-1}", "${hosts}"]
timeline: [{at: 0s, do: "${kind}", rate: 5%, on: "${hosts}", for: 1s}]
""")
    (scenario,) = all_points(file)
    web, (step,) = scenario.containers["web"], scenario.timeline
    assert web.command == ("echo", "2", "1.10", "true", "a: b", "${HOME} $n ${n:-1}", "[node-1, node-2]")
    assert (scenario.nodes, web.on, scenario.networks["app"].internal) == (2, "node-2", True)
    assert (type(step).__name__, step.rate, step.on) == ("DuplicateStep", 0.05, ("node-1", "node-2"))


def test_links_and_sites_can_vary(written):
    file = written("""
vary: {rtt: [10ms, 0.2s], loss: [5%], hosts: [2]}
sites: {a: "${hosts}", b: 1}
links: [{round_trip: "${rtt}", loss: "${loss}"}]
""")
    found = [(each.nodes, each.links[0].round_trip, each.links[0].loss) for each in all_points(file)]
    assert found == [(3, 0.01, "5%"), (3, 0.2, "5%")]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("vary: [1, 2]", "line 1, column 1: write 1 to 20 names with their values"),
        ("vary: {n: 3}\nnodes: ${n}", "write the values of n as a list"),
        ("vary: {n: []}\nnodes: ${n}", "n lacks a value"),
        ("vary: {n: [2, 3]}", r'nothing uses n: write "\$\{n\}"'),
        ("vary: {db_password: [Xk29fj3kQ]}\ntitle: ${db_password}", "db_password looks like a secret"),
        ("vary: {a-b: [2]}", "a varied name has only letters"),
        ("vary: {p: [5%, 0.05]}\ntitle: ${p}", "p has the value 5% twice"),
        ("vary: {n: [2, many]}\nnodes: ${n}", r"line 2, column 1: a whole number .* \(with n=many\)"),
        ("vary: {n: [2]}\nsites: {a: ${n}}", r"inside brackets, \$\{n\} needs quotes"),
    ],
)
def test_mistakes_are_refused_at_their_place(written, text, message):
    with pytest.raises(ScenarioError, match=message):
        all_points(written(text))


def test_a_sweep_is_no_single_run(written):
    with pytest.raises(ScenarioError, match=r"sweep of many runs: .* shoal\.sweep"):
        shoal.play(written("vary: {n: [2, 3]}\nnodes: ${n}"))


def test_scenario_check_looks_at_every_point(written):
    good = CliRunner().invoke(check, [str(written("vary: {n: [2, 3]}\nnodes: ${n}"))])
    assert "a sweep of 2 points" in good.output
    bad = CliRunner().invoke(check, [str(written("vary: {n: [2, 0]}\nnodes: ${n}"))])
    assert "(with n=0)" in bad.output


@pytest.mark.parametrize(
    ("text", "quantity"),
    [
        ("0.7%", (0.007, "")),
        ("3", (3, "")),
        ("10ms", (0.01, "s")),
        ("2mbit", (2e6, "bit_per_s")),
        ("x", None),
    ],
)
def test_values_are_quantities(text, quantity):
    assert quantity_of(text) == quantity


def test_units_mean_the_same_in_files_and_scripts():
    steps = "timeline: [{at: 0s, do: bandwidth, bits_per_second: 10mbit, queue_bytes: 16k, for: 1s}]"
    (step,) = parse(PAIR + steps).timeline
    assert (step.bits_per_second, step.queue_bytes) == (1e7, 16 << 10)
    with shoal.simulated(nodes=2) as swarm:
        swarm.create_network("app")
        swarm.run("web", on="node-1", network="app")
        probe = swarm.run("probe", on="node-2", network="app")
        swarm.do("loss", rate="100%", planes=["data"], seconds=5)
        assert not probe.ping("web")


@pytest.mark.parametrize(
    "fault", ["do: loss, rate: 0%", "do: corrupt, rate: 0", "do: delay, delay: 0ms, id: calm"]
)
def test_a_fault_with_the_amount_0_changes_nothing_and_keeps_its_times(written, fault):
    calm = shoal.play(written(PAIR))
    result = shoal.play(written(f"{PAIR}timeline: [{{at: 1s, {fault}, for: 9s}}, {{at: 2s, do: heal}}]"))
    assert result.verdict.word == "passed"
    assert [(fault.at, round(fault.ended)) for fault in result.faults] == [(1, 2)]
    assert result.traffic[0].faults[0].recovery_s == 0
    assert result.traffic[0].total.p99_s == calm.traffic[0].total.p99_s


def test_replicas_know_each_other_and_are_spread_over_the_hosts():
    scenario = parse("""
title: t
nodes: 2
networks: {app: {}}
containers:
  db:
    replicas: 3
    network: app
    command: [echo, "{name}", "{number}", "{each:{name}={number}}", "${name}"]
  probe: {on: node-1, network: app}
traffic: [{from: probe, kind: fetch, to: "db-*:80/x"}]
may_crash: [db-*]
timeline:
  - {at: 0s, do: exec, container: db-*, command: ["true"]}
  - {at: 1s, do: loss, rate: 1%, containers: [db-*], for: 1s}
""")
    members = ("db-1", "db-2", "db-3")
    assert [scenario.containers[name].on for name in members] == ["node-1", "node-2", "node-1"]
    assert scenario.containers["db-2"].command == ("echo", "db-2", "2", "db-1=1,db-2=2,db-3=3", "${name}")
    assert scenario.containers["db-2"].aliases == ("db",)
    assert scenario.traffic[0].to == ("db-1:80/x", "db-2:80/x", "db-3:80/x")
    assert tuple(step.container for step in scenario.timeline[:3]) == members
    assert scenario.timeline[3].containers == scenario.may_crash == members


def test_a_container_can_have_the_name_of_a_role():
    containers = "{primary: {on: node-1}, copy: {replicas: 2}}"
    scenario = parse(
        f"title: t\ncontainers: {containers}\ntimeline: [{{at: 1s, do: kill, container: primary}}]"
    )
    assert scenario.timeline[0].container == "primary"


@pytest.mark.parametrize(
    ("containers", "message"),
    [
        ("db: {replicas: 0}", "line 3, column 8: write a whole number from 1"),
        ("db: {replicas: 2}\n  db-2: {on: node-1}", 'one of its replicas is "db-2"'),
        ("db: {replicas: 2, imag: x}", 'line 3, .*did you mean "image"'),
        ("db: {replicas: 2, on: node-9}", 'line 3, column 21: there is no host "node-9"'),
        ("db: {}", '"on" is missing'),
    ],
)
def test_mistakes_in_replicas_are_refused(containers, message):
    with pytest.raises(ScenarioError, match=message):
        parse(f"title: t\ncontainers:\n  {containers}")


@pytest.mark.slow
def test_a_compose_project_gets_the_values(written):
    written("services: {db: {image: alpine, deploy: {replicas: '${members}'}}}", "compose.yaml")
    text = """
compose: ./compose.yaml
nodes: ${members}
place: {db: node-*}
timeline: [{at: 0s, do: pause, container: db-*, for: 1s}]
"""
    scenarios = all_points(written("vary: {members: [2, 3]}" + text), projects=ComposeReader(read_model))
    assert [len(each.timeline[0].containers) for each in scenarios] == [2, 3]
    assert scenarios[1].place == {"db": ("node-1", "node-2", "node-3")}
    with pytest.raises(ScenarioError, match="1 and 2 give the same run"):
        read_grid(written("vary: {members: [2], unused: [1, 2]}" + text), read_model)
