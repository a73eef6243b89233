"""A lab's own files reach no student unasked, and take the place of none of hers."""

import io
import tarfile
import zipfile
from pathlib import Path

import pytest

from shoal.course.image.build_contexts import ContextFilter
from shoal.course.image.folder_files import gaps_of_replaced_files, gaps_of_withheld_context
from shoal.course.image.lab_secrets import secrets_of_lab
from shoal.course.lab import LabError
from shoal.course.loading.load import load
from shoal.course.submissions import write_files
from shoal.course.teacher.autograder import write_autograder
from shoal.course.workplace import StudentLabFolder

LAB = "title: T\nsubmission: {}\nhints: [Keep .env out of your image.]\ntests: {command: make, points: 1}\n"
HIDDEN = (".env", ".ci/run", ".ci/.token", "data/.netrc", "starter/.env", "solution/app.py")


def write_lab(tmp_path: Path, text: str = LAB, **files: bytes) -> Path:
    files |= dict.fromkeys(("text.md", "starter/.dockerignore", "starter/app.py", "data/keys"), b"")
    write_files({"lab.yaml": text.encode(), **dict.fromkeys(HIDDEN, b"private"), **files}, tmp_path / "lab")
    return tmp_path / "lab"


@pytest.mark.parametrize(
    ("text", "named"),
    [
        (LAB, []),
        (LAB.replace("make", "docker run --env-file ./.env app"), [".env"]),
        (LAB.replace("make", "cat .env.test ~/.env"), []),
        (f"{LAB}hidden_files: [.ci, data/.netrc]", [".ci/run", "data/.netrc"]),
        (f"{LAB}hidden_files: [.ci/.token]", [".ci/.token"]),
        (f"{LAB}cluster: {{nodes: 1, containers: {{a: {{on: node-1, files: .ci}}}}}}", [".ci/run"]),
    ],
)
def test_the_grader_gets_only_the_hidden_files_that_the_lab_names(text, named, tmp_path: Path) -> None:
    file = load(write_lab(tmp_path, text))
    assert sorted(dict(file.files)) == sorted(["data/keys", *named])
    assert file.parse_with_seed(0)


@pytest.mark.long
def test_no_link_leads_to_a_hidden_file_or_the_solution(tmp_path: Path) -> None:
    lab = write_lab(tmp_path)
    write_files({".token": b"private", "common.py": b""}, tmp_path / "shared")
    links = {"config": ".env", "ci": ".ci", "app.py": "solution/app.py", "circle": ".", "shared": "../shared"}
    links |= {"token": "../shared/.token", "starter/config": "../.env", "starter/right": "../solution"}
    for name, target in links.items():
        (lab / name).symlink_to(target)
    assert sorted(dict(load(lab).files)) == ["data/keys", "shared/common.py"]
    write_autograder(load(lab), (), tmp_path / "autograder.zip")
    with zipfile.ZipFile(tmp_path / "autograder.zip") as archive:
        assert not [name for name in archive.namelist() if archive.read(name) == b"private"]
    StudentLabFolder(tmp_path / "ada", lab, "ada").write_starter_files(None)
    assert {".dockerignore", "app.py"} <= {path.name for path in (tmp_path / "ada").iterdir()}
    assert not [path for path in (tmp_path / "ada").rglob("*") if path.read_bytes() == b"private"]


def test_a_student_gets_the_hidden_starter_file_that_the_lab_names(tmp_path: Path) -> None:
    lab = write_lab(tmp_path, f"{LAB}hidden_files: [starter/.env]")
    StudentLabFolder(tmp_path / "ada", lab, "ada").write_starter_files(None)
    assert (tmp_path / "ada/.env").exists()


def test_a_misspelt_hidden_file_is_refused(tmp_path: Path) -> None:
    with pytest.raises(LabError, match=r'line 5.*no file "\.evn"'):
        load(write_lab(tmp_path, f"{LAB}hidden_files: [.evn]")).parse_with_seed(0)


@pytest.mark.parametrize(("script", "is_gap"), [(b"source .env", True), (b"os.environ, self.env", False)])
def test_tests_that_need_a_withheld_file_cost_no_point(script: bytes, is_gap: bool, tmp_path: Path) -> None:
    file = load(write_lab(tmp_path, Makefile=script))
    assert bool(file.gaps) == is_gap
    if is_gap:
        with pytest.raises(LabError, match='add it to "hidden_files"'):
            write_autograder(file, (), tmp_path / "autograder.zip")


def test_feedback_quotes_no_secret_of_the_lab() -> None:
    files = {
        ".env": b"CANVAS=a1b2-c3d4-e5\nPORT=8090",
        "test_it.py": b'API_KEY = "f6g7-h8i9"\nkey = "green-tea"',
    }
    secrets = secrets_of_lab("DB_PASSWORD=j1k2-l3m4 make", files)
    masked = secrets.mask_text("a1b2-c3d4-e5 f6g7-h8i9 j1k2-l3m4 8090 green-tea")
    assert masked == "<secret:CANVAS> <secret:API_KEY> <secret:DB_PASSWORD> 8090 green-tea"


SUBMITTED = {"Dockerfile": b"hers", "util.py": b"her util", "web/Dockerfile": b"web", "web/app.py": b"app"}
OF_LAB = {"util.py": b"lab util", "test.sh": b"test", "web/expected": b"42", "Tester": b"teacher's"}
FOLDER = SUBMITTED | OF_LAB


@pytest.mark.parametrize(
    ("context", "dockerfile", "built"),
    [
        (FOLDER, "Dockerfile", SUBMITTED),
        (FOLDER | {"Dockerfile": b"edited"}, "./Dockerfile", SUBMITTED | {"Dockerfile": b"edited"}),
        (FOLDER, "Tester", FOLDER),
        (
            {"Dockerfile": b"web", "app.py": b"app", "expected": b"42"},
            "Dockerfile",
            {"Dockerfile": b"web", "app.py": b"app"},
        ),
        ({"lab/Dockerfile": b"hers", "lab/test.sh": b"test"}, "lab/Dockerfile", {"lab/Dockerfile": b"hers"}),
    ],
)
def test_only_her_own_files_reach_her_image(context, dockerfile: str, built) -> None:
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w:gz") as archive:
        for name, content in context.items():
            (member := tarfile.TarInfo(name)).size = len(content)
            archive.addfile(member, io.BytesIO(content))
    rewritten = ContextFilter(SUBMITTED, OF_LAB).rewrite(packed.getvalue(), dockerfile)
    with tarfile.open(fileobj=io.BytesIO(rewritten)) as archive:
        assert {member.name: archive.extractfile(member).read() for member in archive} == built


@pytest.mark.parametrize(
    ("program", "command", "is_gap"),
    [(b"print(1)", "python app.py", False), (b"open('data/keys.csv')", "", True), (b"", "pytest", True)],
)
def test_an_image_that_needs_a_file_of_the_lab_costs_no_point(program, command, is_gap) -> None:
    gaps = gaps_of_withheld_context({"data/keys.csv", "test_it.py"}, {"app.py": program}, [command])
    assert bool(list(gaps)) == is_gap


@pytest.mark.parametrize(
    ("name", "content", "is_gap"),
    [
        ("util.py", b"hers", True),
        ("util/__init__.py", b"hers", True),
        ("data", b"hers", True),
        ("util.py", b"private", False),
        ("util.py", b"public", False),
        ("test_it.py", b"hers", False),
        ("README.md", b"hers", False),
        ("app.py", b"hers", False),
    ],
)
def test_a_replaced_file_of_her_own_costs_no_point(name, content, is_gap, tmp_path: Path) -> None:
    files = dict.fromkeys(("util.py", "test_it.py", "README.md"), b"private") | {"starter/util.py": b"public"}
    file = load(write_lab(tmp_path, **files))
    assert bool(list(gaps_of_replaced_files(file.parse_with_seed(0), file, {name: content}))) == is_gap
