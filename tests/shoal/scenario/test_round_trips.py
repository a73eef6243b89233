"""Tables of round trips, as spreadsheets and the latency pages of clouds write them."""

import csv
import io
import itertools
import random

import pytest

from shoal.scenario.files.load import ScenarioError
from shoal.scenario.files.sites_file import load_topology

REGIONS = [
    "West Europe",
    "São Paulo",
    "Washington, DC",
    "East US",
    "East US 2",
    "Asia (Tokyo) ap-northeast-1",
]
THREE = "sites: {eu: 1, us: 1, asia: 1}\n"


def read(folder, table, sites=THREE):
    (folder / "latency.csv").write_bytes(table if isinstance(table, bytes) else table.encode())
    (folder / "sites.yaml").write_text(f"{sites}round_trips: latency.csv\n")
    return load_topology(folder / "sites.yaml")


def save_in_random_dialect(rng, times_ms, used):
    """Return a table in which all cells but those between the regions ``used`` may hold anything."""
    delimiter, decimal, unit = rng.choice(",;\t"), rng.choice(".,"), rng.choice(["", "ms", " ms", "\xa0ms"])
    filled = rng.choice([lambda a, b: True, lambda a, b: a < b, lambda a, b: a > b])
    gap, diagonal = rng.choice(["", "-", "N/A", "0"]), rng.choice(["", "-", "0", "1.2", "\N{EM DASH}"])

    def cell(row, column):
        if row == column:
            return diagonal
        if not {row, column} <= used:
            return rng.choice(["", "?", "17", "timeout"])
        time = f"{times_ms[frozenset((row, column))]}".replace(".", decimal) + unit
        return time if filled(row, column) else gap

    columns, names = rng.sample(REGIONS, len(REGIONS)), rng.sample(REGIONS, len(REGIONS))
    rows = [*rng.choice([[], [["Round trips"], []]]), [rng.choice(["", "Source", "from \\ to"]), *columns]]
    rows += [[name, *(cell(name, column) for column in columns)] for name in names]
    rows += rng.choice([[], [[]], [[""] * 7], [["Measured in March"]]])
    text = io.StringIO()
    quoting, end = rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]), rng.choice(["\n", "\r\n", "\r"])
    csv.writer(text, delimiter=delimiter, quoting=quoting, lineterminator=end).writerows(rows)
    return text.getvalue().encode(rng.choice(["utf-8", "utf-8-sig", "utf-16", "cp1252"]))


@pytest.mark.long
def test_every_dialect_gives_the_same_round_trips(tmp_path):
    for seed in range(200):
        rng = random.Random(seed)
        used = dict(zip("abc", rng.sample(REGIONS, 3), strict=True))
        times_ms = {frozenset(pair): rng.randint(1, 4000) / 10 for pair in itertools.combinations(REGIONS, 2)}
        sites = "".join(f'  {site}: {{hosts: 1, region: "{region}"}}\n' for site, region in used.items())
        topology = read(tmp_path, save_in_random_dialect(rng, times_ms, {*used.values()}), f"sites:\n{sites}")
        for one, other in itertools.combinations(used, 2):
            expected = times_ms[frozenset((used[one], used[other]))]
            assert 1000 * topology.round_trip_s(one, other) == pytest.approx(expected), seed


@pytest.mark.parametrize(
    "table",
    [
        ",eu,us\neu,,70\nus,90,\n",
        "eu,us\neu,0,80\nus,80,0\n",
        "sep=;\n;EU;US\nEU\nUS;80\n",
        ",us\neu,0.08 s\n",
        ",Europe (Paris) eu,us\nEurope (Paris) eu,2,80\nUS East (Ohio) us,80,2\n",
        ", eu , us ,,\n eu , - , 80 ,,\n",
        "Latency\n\n| Mean, in ms | eu | us |\n| --- | :-: | --: |\n| **eu** | | 80 |\n| **us** | 80 | |\n",
        "| | `eu` | `us` |\n|-|-|-|\n| `eu` | | 80 |\n",
        "ms | eu | us\n--- | --- | ---\nus | 80 |\n",
    ],
    ids=["asymmetric", "no corner", "short rows", "not square", "codes", "padded", "bold", "code", "open"],
)
def test_tables_of_other_shapes(tmp_path, table):
    topology = read(tmp_path, table, "sites: {eu: 1, us: 1}\n")
    assert [link.delay_s for link in topology.links] == [0.04, 0.04]


def test_two_sites_in_one_region_get_its_diagonal(tmp_path):
    sites = "sites: {a: {hosts: 1, region: eu}, b: {hosts: 1, region: eu}}\n"
    assert read(tmp_path, ",eu\neu,2\n", sites).round_trip_s("a", "b") == 0.002


def test_links_fill_a_gap_and_refine_the_table(tmp_path):
    links = "links: [{between: [us, asia], round_trip: 140ms}, {from: us, to: eu, delay: 50ms}]\n"
    topology = read(tmp_path, ",eu,us,asia\neu,,80,200\nus,,,?\n", THREE + links)
    assert (topology.round_trip_s("us", "asia"), topology.round_trip_s("eu", "us")) == (0.14, 0.09)


@pytest.mark.parametrize(
    ("table", "error"),
    [
        (
            ",eu,us,asia\n\neu,,80,200\nus,,,fast\n",
            'latency.csv, cell D4 (row us, column asia): "fast" is no',
        ),
        (",eu,us,asia\neu,,80,200\nus,80,,\n", "cell D3 (row us, column asia): it has no round trip"),
        (",eu,us,asia\neu,,-80,200\n", 'cell C2 (row eu, column us): "-80" is no round trip'),
        (",eu,us,asia\neu,,8000,200\n", "cell C2 (row eu, column us): a round trip is at most 1s, not 8s"),
        (",eu,us,asia\neu,,80,5,200\n", "cell E2 (row eu): its column has no name"),
        (",eu,us,asia\neu,,80,200\neu,,1,2\n", 'has "eu" twice, in the rows 2 and 3'),
        (",eu,us,East Asia\neu,,80,200\n", 'has no row or column "asia": did you mean "East Asia"?'),
        (",eu,us,asia\neu,,80,200\n", 'has no cell for "us" and "asia"'),
        ("eu us asia\n", "latency.csv has no table"),
        (b"PK\x03\x04\0", "save the table as CSV"),
    ],
)
def test_an_error_names_the_place(tmp_path, table, error):
    with pytest.raises(ScenarioError) as raised:
        read(tmp_path, table)
    assert error in str(raised.value)


PLAIN = "Source,eu,us,asia\neu,,80,200\nus,80,,140\nasia,200,140,\n"


@pytest.mark.parametrize(
    "table",
    [
        ",Destination region,,\n" + PLAIN,
        "Measured on,2026-12-01,,\nYear,2026,,\nRound trips,from,eu,by,Ann,and,Ben\n\n" + PLAIN,
        ",Europe,America,Asia\n" + PLAIN,
        PLAIN + "\nMbit/s,eu,us,asia,far\nfar,1,2,3,4\n",
        ",,To,,\n,,eu,us,asia\nFrom,eu,,80,200\n,us,80,,140\n,asia,200,140,\n",
        "eu,us,asia,Source\n,80,200,eu\n80,,140,us\n200,140,,asia\n",
        "Measured on,2026-12-01\nms,us,asia\neu,8.0E+01,2e2\nus,,1.4E2 ms\n",
    ],
    ids=["caption", "titles", "groups", "second table", "side caption", "last column", "exponents"],
)
@pytest.mark.parametrize("delimiter", ",;\t|")
def test_titles_and_captions_do_not_change_a_table(tmp_path, table, delimiter):
    lines = table.replace(",", delimiter).splitlines()
    if delimiter == "|":
        lines = [f"|{line}|" for line in lines]
        lines.insert(1, "|---|---|")
    assert read(tmp_path, "\n".join(lines)) == read(tmp_path, PLAIN)


def test_the_commas_of_titles_and_decimals_are_no_delimiters(tmp_path):
    table = "Ann, Ben\nBerlin, 2026\nms;eu;us;asia\neu;;80,0;200,0\nus;80,0;;140,0\nasia;200,0;140,0;\n"
    assert read(tmp_path, table) == read(tmp_path, PLAIN)
