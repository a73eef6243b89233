"""Go's templates in services, configs and secrets. The expected texts are those of Go and of swarmkit."""

from base64 import b64encode

import pytest

from shoal.engines.simulator.world import World
from shoal.node.services.templates import EXAMPLE, expand_secret_or_config, expand_template
from tests.node.services.asking import ask, create, refused, service_body
from tests.node.services.test_service_logs import ALL, lines, read
from tests.shoal.engines.simulator.play import play, settle

EXPANDED = [
    ('a {{- "b" -}} c', "abc"),
    ("{{/* x */}}a {{- /* y */ -}} b", "ab"),
    ("{{3 -}} 4 {{-3}}", "34 -3"),
    ('{{if ""}}a{{else if 0}}b{{else if "x"}}c{{else}}d{{end}}', "c"),
    ('{{with ""}}a{{else with "w"}}{{.}}{{end}}', "w"),
    ("{{range $i := 5}}{{if eq $i 1}}{{continue}}{{end}}{{if gt $i 3}}{{break}}{{end}}{{$i}}{{end}}", "023"),
    ("{{range 0}}a{{else}}b{{end}}", "b"),
    ("{{$x := 1}}{{if true}}{{$x = 2}}{{end}}{{$x}}{{if true}}{{$x := 3}}{{end}}{{$x}}", "22"),
    (
        '{{define "a"}}[{{.}}]{{end}}{{template "a" 1}}{{template "a"}}{{block "b" "z"}}{{.}}{{end}}',
        "[1][<no value>]z",
    ),
    ('{{"a" | printf "%s-%s" "b" | len}}', "3"),
    ('{{printf "%d|%s|%s" "1" 2}}', "%!d(string=1)|%!s(int=2)|%!s(MISSING)"),
    ('{{printf "%s" "a" "b" 3}}', "a%!(EXTRA string=b, int=3)"),
    (
        '{{printf "%[2]s %[1]s %[3]s|%*d|%.2s|%" "a" "b"}}',
        "b a %!s(BADINDEX)|%!(BADWIDTH)%!d(MISSING)|%!s(MISSING)|%!(NOVERB)",
    ),
    (
        '{{printf "%*d|%.*f|%T %T %T|%#v|% x" 4 1 1 2.55 "a" 1 1.0 "s" "ab"}}',
        '   1|2.5|string int float64|"s"|61 62',
    ),
    ('{{print 1 2 "a" 3 true nil}}{{println "a" 1}}', "1 2a3 true <nil>a 1\n"),
    (
        "{{1e3}} {{1e21}} {{1e6}} {{0.00001}} {{0x1F}} {{017}} {{1_000}} {{'a'}} {{.5}} {{-1.0}} {{0b11}}",
        "1000 1e+21 1e+06 1e-05 31 15 1000 97 0.5 -1 3",
    ),
    ('{{and 1 0 2}} {{or "" 0}} {{or "a" (index "a" 5)}} {{not 0}} {{0 | or ""}}', "0 0 a true 0"),
    (
        '{{eq "a" "b" "a"}} {{ne 1 2}} {{lt "10" "9"}} {{le 1 1}} {{ge 1.5 2.5}} {{gt 2 1}}',
        "true true true true false true",
    ),
    (
        '{{html "<a href=\'x\'>&\\""}} {{js "a\'<=\\n"}} {{urlquery "a b&c/é~*"}}',
        "&lt;a href=&#39;x&#39;&gt;&amp;&#34; a\\'\\u003C\\u003D\\u000A a+b%26c%2F%C3%A9~%2A",
    ),
    ('{{`a\\n}}`}} {{"\\x41\\101\\u00e9}}"}}', "a\\n}} AAé}}"),
    ('{{"a" |}}', "a"),
]
ERRORS = [
    ('{{eq "1" 1}}', '1:2: at <eq "1" 1>: error calling eq: incompatible types for comparison'),
    ("{{lt true false}}", "1:2: at <lt true false>: error calling lt: invalid type for comparison"),
    ("{{len 1}}", "1:2: at <len 1>: error calling len: len of type int"),
    ("{{len}}", "1:2: at <len>: wrong number of args for len: want 1 got 0"),
    ("{{eq}}", "1:2: at <eq>: wrong number of args for eq: want at least 1 got 0"),
    ("{{eq 1}}", "1:2: at <eq 1>: error calling eq: missing argument for comparison"),
    ('{{index "a" 2}}', '1:2: at <index "a" 2>: error calling index: index out of range: 2'),
    ('{{slice "abc" 2 1}}', '1:2: at <slice "abc" 2 1>: error calling slice: invalid slice index: 2 > 1'),
    ("{{printf 1}}", "1:9: at <1>: expected string; found 1"),
    ("{{1 | printf}}", "1:6: at <printf>: wrong type for value; expected string; got int"),
    ('{{range "a"}}{{end}}', '1:8: at <"a">: range can\'t iterate over a'),
    ('{{"a" "b"}}', '1:2: at <"a">: can\'t give argument to non-function "a"'),
    ('{{"a" | "b"}}', "1: non executable command in pipeline stage 2"),
    ("{{nil}}", "1:2: at <nil>: nil is not a command"),
    ("{{foo}}", '1: function "foo" not defined'),
    ("{{$y}}", '1: undefined variable "$y"'),
    ("{{if 1}}", "1: unexpected EOF"),
    ("{{end}}", "1: unexpected {{end}}"),
    ("{{else}}", "1: unexpected {{else}}"),
    ("{{if}}{{end}}", "1: missing value for if"),
    ("{{}}", "1: missing value for command"),
    ('{{"a', "1: unterminated quoted string"),
    ("{{1", "1: unclosed action"),
    ("{{(1}}", "1: unclosed left paren"),
    ("{{1)}}", "1: unexpected right paren"),
    ("{{/* a", "1: unclosed comment"),
    ("{{break}}", "1: {{break}} outside {{range}}"),
    ('{{template "no"}}', '1:11: at <{{template "no"}}>: template "no" not defined'),
    ("{{1x}}", '1: bad number syntax: "1x"'),
    ('{{"a""b"}}', '1: unexpected "\\"b\\"" in operand'),
    ('{{"a".B}}', '1: unexpected . after term "\\"a\\""'),
    ('{{$x := "a"}}{{$x.Foo}}', "1:17: at <$x.Foo>: can't evaluate field Foo in type string"),
    ('{{(print "a").Foo}}', '1:9: at <"a">: can\'t evaluate field Foo in type string'),
    ("{{print (len (1))}}", "1:9: at <len (1)>: error calling len: len of type int"),
]
LABELLED = {**EXAMPLE, "Service": {**EXAMPLE["Service"], "Labels": {"b": "2", "a": "1"}}}


@pytest.mark.parametrize(("text", "expanded"), EXPANDED)
def test_the_language_is_gos(text, expanded) -> None:
    assert expand_template(text, EXAMPLE) == expanded


@pytest.mark.parametrize(("text", "message"), ERRORS)
def test_errors_have_gos_words(text, message) -> None:
    with pytest.raises(ValueError, match=r"^template: expansion:") as raised:
        expand_template(text, EXAMPLE)
    assert str(raised.value).replace('executing "expansion" ', "") == f"template: expansion:{message}"


@pytest.mark.parametrize(
    ("text", "expanded"),
    [
        ('{{if eq .Task.Slot "1"}}seed{{else}}member{{end}}', "seed"),
        ('{{.Task.Slot | join "-" .Service.Name "x"}}', "servicename-x-1"),
        ("{{range $k, $v := .Service.Labels}}{{$k}}={{$v}}@{{$.Task.Slot}} {{end}}", "a=1@1 b=2@1 "),
        (
            "{{with .Node.Platform}}{{.OS}} {{.}}{{end}} {{.Service.Labels}}",
            "os {architecture os} map[a:1 b:2]",
        ),
        ('{{or (index .Service.Labels "zone") .Service.Labels.b}}', "2"),
        (
            '{{printf "%03s|%-3s|%5.2f|%q|%#x" .Task.Slot "a" 3.14159 "a\\n" 255}}',
            '001|a  | 3.14|"a\\n"|0xff',
        ),
        ("a\n{{- if true }}\nb\n{{- end }}\n", "a\nb\n"),
    ],
)
def test_the_values_and_functions_of_swarm(text, expanded) -> None:
    assert expand_template(text, LABELLED) == expanded


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("{{range 9999999999}}{{end}}", "more than 200000 steps"),
        ('{{$x := "ab"}}{{range 99}}{{$x = print $x $x}}{{end}}', "more than 200000 steps"),
        ('{{printf "' + "%999999[1]s" * 99 + '" ""}}', "longer than 4194304 characters"),
        ("{{range 9999}}" + "x" * 1000 + "{{end}}", "longer than 4194304 characters"),
        ('{{define "a"}}{{template "a"}}{{end}}{{template "a"}}', "maximum template depth"),
        ("{{" + "(not " * 5000 + "1" + ")" * 5000 + "}}", "maximum template depth"),
        ("{{if 1}}" * 5000, "maximum template depth"),
    ],
    ids=["loop", "doubling", "width", "output", "recursion", "parentheses", "blocks"],
)
def test_a_template_cannot_stall_a_node(text, message) -> None:
    with pytest.raises(ValueError, match=message):
        expand_template(text, EXAMPLE)


def test_bytes_that_are_not_utf8_stay() -> None:
    assert expand_secret_or_config(b"\xff{{.Task.Slot}}\xfe", EXAMPLE, {}) == b"\xff1\xfe"


def container(**fields):
    return {"ContainerSpec": {"Image": "alpine", "Args": ["sleep", "1000"], **fields}}


async def shared(world: World, kind: str, name: str, text: str, driver: str = ""):
    """Create a secret or config; return the reference that mounts it as `NAME.txt`."""
    body = {"Name": name, "Data": b64encode(text.encode()).decode()}
    body |= {"Templating": {"Name": driver}} if driver else {}
    identity = (await ask(world, "POST", f"/{kind.lower()}s/create", body))["ID"]
    file = {"Name": f"{name}.txt", "UID": "0", "GID": "0", "Mode": 0o444}
    return {f"{kind}ID": identity, f"{kind}Name": name, "File": file}


def test_configs_and_secrets_read_each_other_and_the_environment() -> None:
    async def scenario(world: World) -> None:
        text = '{{env "USER"}}|{{env "NO"}}|{{secret "pw.txt"}}|{{config "raw.txt"}}|{{.Task.Slot}}\n'
        secrets = [
            await shared(world, "Secret", *secret_fields)
            for secret_fields in (("pw", "hunter2"), ("s", text, "golang"))
        ]
        configs = [
            await shared(world, "Config", *config_fields)
            for config_fields in (("raw", "{{.}}"), ("c", text, "golang"))
        ]
        script = ["sh", "-c", "cat /run/secrets/s.txt /c.txt; sleep 1000"]
        spec = container(Args=script, Env=["USER=ada"], Secrets=secrets, Configs=configs)
        await create(world, "web", TaskTemplate=spec)
        await settle(world, 3.0)
        assert lines(await read(world, f"/services/web/{ALL}")) == ["ada||hunter2|{{.}}|1"] * 2

        odd = await shared(world, "Config", "odd", "x", "jinja")
        await create(world, "without", TaskTemplate=container(Configs=configs))
        await create(world, "odd", TaskTemplate=container(Configs=[odd]))
        await settle(world, 3.0)
        errors = "\n".join(task["Status"].get("Err", "") for task in await ask(world, "GET", "/tasks"))
        assert "error calling secret: secret target pw.txt not found" in errors
        assert "unrecognized template type" in errors

    play(scenario, nodes=1)


def test_the_labels_and_options_of_a_volume_are_expanded() -> None:
    async def scenario(world: World) -> None:
        def mounting(**options):
            mount = {"Type": "volume", "Source": "v{{.Task.Slot}}", "Target": "/v", "VolumeOptions": options}
            return container(Mounts=[mount])

        await create(world, "db", TaskTemplate=mounting(Labels={"slot": "{{.Task.Slot}}"}))
        await settle(world, 3.0)
        assert (await ask(world, "GET", "/volumes/v1"))["Labels"] == {"slot": "1"}
        for spec, words in (
            (
                mounting(DriverConfig={"Options": {"o": "{{"}}),
                'driver config: expanding map entry "o"="{{": ',
            ),
            (container(Env=['A={{env "B"}}']), 'function "env" not defined'),
            (container(Hostname="{{.Service.Labels.zone}}"), 'map has no entry for key "zone"'),
        ):
            status, said = await refused(
                world, "POST", "/services/create", service_body("x", TaskTemplate=spec)
            )
            assert (status, words in said) == (400, True), said

    play(scenario, nodes=1)


def test_a_label_as_a_field_works_with_a_warning_if_the_service_has_it() -> None:
    """Docker refuses it, but stored services and recordings can have it."""

    async def scenario(world: World) -> None:
        template = container(Env=["ZONE={{.Service.Labels.zone}}"])
        body = service_body("db", Labels={"zone": "east"}, TaskTemplate=template)
        warning, _stand_in = (await ask(world, "POST", "/services/create", body))["Warnings"]
        assert 'index .Service.Labels "NAME"' in warning
        await settle(world, 3.0)
        [task] = await ask(world, "GET", "/containers/json")
        assert "ZONE=east" in (await ask(world, "GET", f"/containers/{task['Id']}/json"))["Config"]["Env"]

    play(scenario, nodes=1)
