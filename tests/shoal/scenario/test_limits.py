"""Every number of a scenario or a lab has a limit, and a file is read however it was saved."""

import msgspec
import pytest
from msgspec import inspect

from shoal.course.lab import Lab
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation import limits

START = "title: x\ncontainers: {aa: {on: node-1}}\nservices: {web: {}}\n"


def structs_in(kind, found):
    """Collect the struct types of a schema."""
    if isinstance(kind, inspect.StructType):
        if kind.cls in found:
            return found
        found[kind.cls] = kind
    for part in [*parts_of(kind), *(field.type for field in getattr(kind, "fields", ()))]:
        structs_in(part, found)
    return found


def parts_of(kind):
    single = (getattr(kind, name, None) for name in ("type", "item_type", "value_type"))
    return [*filter(None, single), *getattr(kind, "types", ()), *getattr(kind, "item_types", ())]


def value_with(number, kind):
    """Return a value of this type that holds the number; None if the type has no numbers of its own."""
    if isinstance(kind, inspect.IntType | inspect.FloatType):
        return number
    if isinstance(kind, inspect.CustomType):
        return Seconds(number)
    inner = next(filter(None, (value_with(number, part) for part in parts_of(kind))), None)
    if inner and isinstance(kind, inspect.VarTupleType | inspect.TupleType):
        return (inner, inner)
    return {"key": inner} if inner and isinstance(kind, inspect.DictType) else inner


@pytest.mark.parametrize("number", [10**16, -(10**16)])
def test_every_number_of_the_schema_has_a_limit(number):
    tried = 0
    for cls, kind in structs_in(inspect.type_info(Lab), {}).items():
        required = {field.name: value_with(1, field.type) or "" for field in kind.fields if field.required}
        for field in kind.fields:
            if (value := value_with(number, field.type)) and field.encode_name not in limits.VALUES:
                refused = [key[0] for key, _ in limits.problems(cls(**required | {field.name: value}))]
                assert field.encode_name in refused, f"{cls.__name__}.{field.name}"
                tried += 1
    assert tried > 150


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (START + "lasts: 99999999h", 'line 4, column 1: "lasts" is out of range: write 0 to 3153600000 s'),
        (START + "recovery: 99999999h", '"recovery" is out of range'),
        (START + "timeline: [{at: 0s, do: kill, node: node-1, for: 99999999h}]", '"for" is out of range'),
        (START + "timeline: [{at: 0s, do: scale, service: web, replicas: 100000000}]", "0 to 10000"),
        (
            START + "chaos: [{nodes: [node-1], do: [kill], every: [10ms, 10ms], for: [1s, 1s], until: 24h}]",
            "100000 faults",
        ),
        ("title: x\ncontainers: {a: {on: node-1}}", 'Docker refuses the name "a"'),
        ('title: "\\ud83d"', "half a surrogate pair"),
        ("title: x\ninvariants: [&a " + "é" * 10_000 + ", *a" * 900 + "]", "more than 16 MiB"),
        ("title: " + "[" * 30 + "]" * 30, "column 27: lists and mappings can be nested at most 20 deep"),
        (
            "a0: &a0 1\n" + "".join(f"a{n + 1}: &a{n + 1} [{f'*a{n}, ' * 10}]\n" for n in range(9)),
            "line 7, column 5: with its aliases expanded, a file has at most 1,000,000 keys and values",
        ),
    ],
    ids=range(10),
)
def test_too_much_is_refused(tmp_path, text, reason):
    (tmp_path / "s.yaml").write_text(text, "utf-8")
    with pytest.raises(ScenarioError, match=reason):
        load(tmp_path / "s.yaml")


@pytest.mark.long
def test_a_timeline_can_fill_the_whole_file(tmp_path):
    steps = "".join(f"- {{at: {n}s, do: delay, delay: 5ms, for: 1h}}\n" for n in range(22_000))
    (tmp_path / "s.yaml").write_text(f"title: t\nlasts: 10h\ntimeline:\n{steps}")
    assert len(load(tmp_path / "s.yaml").timeline) == 22_000


@pytest.mark.parametrize(
    "step",
    [
        "{at: 0s, do: expect, converged: true, within: 9999h}",
        "{at: 0s, do: kill, node: node-1, for: 1000h}",
        "{at: 0s, do: clock-skew, for: 1s, offset: -8760h}",
        "{at: 0s, do: scale, service: web, replicas: 100000000, fails: tasks}",
    ],
)
def test_large_values_that_cost_nothing_are_accepted(step):
    parse(f"{START}timeline: [{step}]")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_a_scenario_is_read_however_it_was_saved(tmp_path, encoding):
    text = "title: Größe\nabout: |\n  5 €\n  each\n"
    (tmp_path / "s.yaml").write_bytes(text.replace("\n", "\r").encode(encoding))
    assert msgspec.structs.astuple(load(tmp_path / "s.yaml"))[:2] == ("Größe", "5 €\neach\n")


@pytest.mark.parametrize(
    ("text", "cause"), [("title:\xa0x\nnodes: 2", "no-break space"), ("place:\n\ta: b", "with a tab")]
)
def test_invisible_characters_are_named(text, cause):
    with pytest.raises(ScenarioError, match=cause):
        parse(text)


def test_a_program_in_utf_16_is_named(tmp_path):
    (tmp_path / "a.py").write_text("print(1)", "utf-16")
    program = "{on: node-1, image: python, files: ., command: [python, a.py]}"
    (tmp_path / "s.yaml").write_text(f"title: x\ncontainers: {{aa: {program}}}")
    with pytest.raises(ScenarioError, match=r"a\.py: it is saved as UTF-16"):
        load(tmp_path / "s.yaml", simulated=True)
