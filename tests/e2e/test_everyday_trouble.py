"""A full disk and an updated checkout cost one sentence, and no node."""

from pathlib import Path

import pytest

from tests.support.terminal import terminal


@pytest.mark.parametrize(
    ("words", "size"),
    [("up -d", "4k"), ("up -d --simulated", "4k"), ("play it.yaml", "4k"), ("up -d --nodes 1", "32k")],
)
@pytest.mark.long
def test_a_full_disk_is_one_line_and_leaves_nothing(
    words: str, size: str, tmp_path: Path, namespaces: None
) -> None:
    """With 4 KiB, the command cannot write. With 32 KiB, the processes that it starts cannot."""
    (tmp_path / "it.yaml").write_text("title: Full\nnodes: 1\nlasts: 1s\n")
    mount = f"mount -t tmpfs -o size={size} none $SHOAL_HOME; echo >$SHOAL_HOME/fill"
    script = f"{mount}; shoal {words}; ls $SHOAL_HOME"
    with terminal(tmp_path) as type_in:
        *before, error, left = type_in(f"unshare --map-root-user --mount sh -c '{script}'").splitlines()
    assert before in ([], ["Full: on a new cluster of 1 host"])
    assert (error.startswith("shoal: the disk of /"), left) == (True, "fill"), error


@pytest.mark.parametrize(
    ("then", "last"), [("rm $fill", "not decided: the disk of /"), (":", "the disk of /")]
)
@pytest.mark.long
def test_a_disk_that_fills_up_during_a_run_fails_no_program(
    then: str, last: str, tmp_path: Path, namespaces: None
) -> None:
    (tmp_path / "it.yaml").write_text(
        "title: Full\nnodes: 1\ncontainers: {box: {on: node-1}}\ntimeline:\n"
        "- {at: 0s, do: exec, container: box, command: [echo, begun]}\n"
        "- {at: 5s, do: exec, container: box, command: ['false']}\n"
    )
    (tmp_path / "script").write_text(f"""
        mount -t tmpfs -o size=300m none $SHOAL_HOME; fill=$SHOAL_HOME/fill
        shoal play it.yaml >said 2>&1 &
        until grep -q begun said || ! kill -0 $!; do sleep 0.1; done
        for _ in $(seq 20); do cat /dev/zero >>$fill 2>/dev/null; sleep 0.1; done
        {then}; wait; rm -f $fill; cat said; echo left: $(ls $SHOAL_HOME)
    """)
    with terminal(tmp_path) as type_in:
        said = type_in("unshare --map-root-user --mount sh script")
    assert last in said
    assert said.rstrip().endswith("left:")
    assert not [word for word in ("Traceback", "FAILED", '{"message"') if word in said], said


@pytest.mark.long
def test_after_an_update_no_node_is_stopped_for_a_restart(tmp_path: Path) -> None:
    with terminal(tmp_path) as type_in:
        type_in("shoal up -d --nodes 1 --no-broker; shoal restart node-1")
        type_in("""sed -i 's/"code": "/&other/' $SHOAL_HOME/default/cluster.json""")
        for words in ("restart node-1", "kill node-1 --for 1s"):
            assert "another version of Shoal has started" in type_in(f"! shoal {words}")
        assert type_in("shoal ps").startswith("No container is running.")


@pytest.mark.long
def test_the_example_of_the_help_leads_to_the_examples(tmp_path: Path) -> None:
    with terminal(tmp_path) as type_in:
        type_in(type_in("! shoal sim examples/partition.yaml").partition("Copy them here: ")[2])
        type_in("shoal scenario check examples/partition.yaml")
