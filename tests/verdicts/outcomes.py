"""What the list of checks must hold after any run."""


def assert_every_subject_has_an_outcome(scenario, result):
    checks = result.as_json()["checks"]
    tasks = [
        f"{service}.{slot + 1}"
        for service, spec in scenario.services.items()
        for slot in range(spec.replicas)
    ]
    for check in ("no crash", "comes back"):
        subjects = [entry["subject"] for entry in checks if entry["check"] == check]
        assert sorted(subjects) == sorted([*scenario.containers, *tasks])
    started = {entry["subject"] for entry in checks if entry["check"] == "has started"}
    assert started == {*scenario.containers, *scenario.services}
    with_traffic = {
        entry["subject"].partition(",")[0] for entry in checks if entry["check"] == "works at the end"
    }
    assert with_traffic == {traffic.name for traffic in scenario.traffic}
    assert any(entry["state"] == "violated" for entry in checks) == (result.verdict.word == "failed")
    assert all(bool(entry["waived_by"]) == (entry["state"] == "waived") for entry in checks)
