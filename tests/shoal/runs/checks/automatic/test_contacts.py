"""How the events of hosts become the contacts on which excuses rest."""

from shoal.node.model.contact_events import Called, Labelled, Sought
from shoal.testbed.contacts import Contact, ContactCollector
from tests.shoal.runs.checks.automatic.builders import cases

ADDRESS, NAME, APP = ("address", "app 10.0.0.2"), ("name", "db"), ("network", "app")
PORT, MESH = ("port", "192.168.0.1 80/tcp"), ("port", "80/tcp")
NAMES = {name: name for name in ("web", "db", "other")}


def has(container, *labels, at=0):
    return Labelled(container, at, (("namespace", container), *labels))


def calls(*labels, at=5):
    return Called("web", at, labels)


def seeks(at, *, is_answered=False):
    return Sought("web", at, (ADDRESS,), is_answered)


def to_db(*called_as, **fields):
    return Contact("web", "db", 4, called_as=tuple(sorted(called_as)), **fields)


DB, MOUNTS = has("db", APP, ADDRESS, NAME), ("mounts", "v")
SHARED = Contact("db", "web", 4, is_sharing_only=True)
SHARING = [has("db", MOUNTS, ("writes", "v")), has("web", MOUNTS, at=5)]
EVENTS = {
    (to_db("10.0.0.2"),): {
        "the first call counts": [
            DB,
            calls(PORT),
            calls(ADDRESS, at=7),
            calls(ADDRESS),
            calls(ADDRESS, at=8),
        ],
        "the holder at that time": [has("other", ADDRESS), DB, calls(ADDRESS), has("other", ADDRESS, at=5)],
        "the first holder to come": [calls(ADDRESS), has("other", ADDRESS, at=8), has("db", ADDRESS, at=7)],
        "an unanswered search": [DB, seeks(5), seeks(6)],
        "a late answer": [DB, seeks(5), seeks(5.2, is_answered=True)],
    },
    (to_db("db", is_lookup_only=True),): {"a lookup in its network": [has("other", NAME), DB, calls(NAME)]},
    (to_db("db", "10.0.0.2"),): {"a call between lookups": [DB, calls(NAME), calls(ADDRESS), calls(NAME)]},
    (to_db("192.168.0.1:80"),): {
        "a host's port": [has("db", PORT), has("other", MESH), calls(ADDRESS, PORT, MESH)]
    },
    (to_db("192.168.0.1:80", "db", uses_routing_mesh=True),): {
        "the routing mesh": [DB, has("db", MESH), calls(NAME), calls(PORT, MESH), calls(NAME)]
    },
    (SHARED, to_db(is_sharing_only=True)): {"a written volume": SHARING},
    (SHARED, to_db("10.0.0.2")): {"a volume and a call": [DB, *SHARING, calls(ADDRESS)]},
    (): {
        "a prompt answer": [DB, seeks(5), seeks(5.05, is_answered=True), seeks(6, is_answered=True)],
        "a volume that nobody writes": [has("db", MOUNTS), has("web", MOUNTS)],
        "an unknown container": [has("gone", MOUNTS, ("writes", "v")), has("web", MOUNTS)],
    },
}


@cases(EVENTS)
def test_the_contacts(given, expected):
    collector = ContactCollector()
    for event in [has("web", APP), *given]:
        collector.read(NAMES, 1, 10)
        collector.record_event("node-1", event)
    assert (collector.read(NAMES, 1, 10), collector.gap) == (expected, "")


def test_a_name_stands_for_all_its_holders_and_those_in_their_namespaces():
    collector = ContactCollector()
    sidecar = Labelled("side", 0, (("namespace", "other"), APP, NAME))
    for event in (has("web", APP), DB, has("other"), sidecar, calls(NAME)):
        collector.record_event("node-1", event)
    assert [contact.callee for contact in collector.read(NAMES, 1, 10)] == ["db", "other"]


def test_contacts_change_without_a_new_event():
    collector = ContactCollector()
    for event in (has("web"), DB, seeks(5)):
        collector.record_event("node-1", event)
    assert collector.read(NAMES, 1, 5.05) == ()
    assert collector.read(NAMES, 1, 6) == (to_db("10.0.0.2"),)
    assert collector.read(NAMES, 0, 6)[0].at == 5
    assert collector.read({"web": "web"}, 0, 6) == ()
