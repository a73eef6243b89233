"""Plays seeded runs in one language, and prints a digest of each, to compare two architectures."""

import hashlib
import json
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from shoal.course.maelstrom.programs.choose import choose
from shoal.course.submissions import STARTERS
from tests.tools.stock.shell import sh

MARK = "digest of "
FILES = {
    "python": "main.py",
    "javascript": "main.js",
    "go": "main.go",
    "java": "Main.java",
    "rust": "main.rs",
}
BROADCAST = (
    "shoal maelstrom test -w broadcast --node-count 3 --time-limit 6 --seed 7 --latency 20 --latency-dist "
    "exponential --nemesis partition,loss --nemesis-interval 2 --log-net-send --log-net-recv --json --bin"
)
SCENARIOS = ("examples/partition.yaml", "examples/election/two-leaders.yaml")


def _with_starter(language: str, program: Path, folder: Path) -> Path:
    shutil.copytree(STARTERS / language, folder)
    return Path(shutil.copy(program, folder / FILES[language]))


def _answer(language: str, folder: Path) -> Path:
    """Copy an answer to the lab on broadcast into a folder, and return its main file."""
    program = Path("tests/shoal/course/right/broadcast").with_suffix(Path(FILES[language]).suffix)
    if language == "python":
        program = Path("labs/10-broadcast/solution/main.py")
    return _with_starter(language, program, folder / "answer")


def _probe(language: str, folder: Path) -> Path:
    program = Path("tests/shoal/course/maelstrom/programs/probes", FILES[language])
    return _with_starter(language, program, folder / "probe")


def runs(language: str, folder: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and the text of everything that the seed should determine."""
    yield "broadcast", sh(f"{BROADCAST} {_answer(language, folder)}").replace(str(folder), "")
    if language == "python":
        for scenario in SCENARIOS:
            sh(f"shoal sim {scenario} --seed 3 --trace {folder}/trace")
            yield scenario, (folder / "trace").read_text()
        return
    from tests.shoal.course.maelstrom.test_languages import observe  # slow to import

    probe = choose(str(_probe(language, folder)), [])
    bodies = [observe(probe, folder / seed, seed).body("drawn") for seed in "123"]
    for name in sorted(bodies[0].keys() - {"type", "msg_id"}):
        yield name, json.dumps([body[name] for body in bodies])


def main(argument: str) -> None:
    """Print the digests of a language. With --build-go, only build the Go programs."""
    with tempfile.TemporaryDirectory() as place:
        if argument == "--build-go":
            for program in (_answer, _probe):
                choose(str(program("go", Path(place))), [])
            return
        for name, text in runs(argument, Path(place)):
            digest = hashlib.sha256(text.encode()).hexdigest()[:16]
            print(f"{MARK}{name}: {digest}, {len(text)} characters", flush=True)


if __name__ == "__main__":
    main(sys.argv[1])
