"""Makes mutants of the labs' solutions mechanically, and lists those that keep all points.

    python -m tests.tools.mutants 11 14          # with seed 0
    python -m tests.tools.mutants 11 --seeds 8   # a mutant survives only if it passes all eight

The exit code is 1 unless the notes.md of each lab lists exactly the mutants that survive.
mutmut and Cosmic Ray drive a test runner, and neither deletes a statement nor moves a save.
"""

import argparse
import ast
import copy
import sys
import tempfile
from functools import partial
from pathlib import Path

from shoal.course.checks.program_checks import StudentProgramChecker
from shoal.course.checks.student_program import jail_limits, prepare_program_invocation
from shoal.course.loading.load import find, load
from shoal.course.submissions import write_files
from shoal.course.teacher.verify import solution_files
from shoal.engines.search.pools.process_pool import play_seeds

FLIPS = {
    ast.Lt: (ast.LtE, ast.GtE),
    ast.LtE: (ast.Lt, ast.Gt),
    ast.Gt: (ast.GtE, ast.LtE),
    ast.GtE: (ast.Gt, ast.Lt),
    ast.Eq: (ast.NotEq,),
    ast.NotEq: (ast.Eq,),
    ast.In: (ast.NotIn,),
    ast.NotIn: (ast.In,),
}
SAVES = ("save", "keep")


def changes(node):
    """Yield (what is done, the replacement) for one node of the syntax tree."""
    is_call = isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)
    if is_call or isinstance(node, ast.Assign | ast.AugAssign | ast.Return):
        yield "deleted", ast.Pass()
    if is_call and ast.unparse(node.value.func) in SAVES:
        yield "after the sends", ast.parse(f"node.after(0, lambda: {ast.unparse(node)})").body[0]
    if isinstance(node, ast.Compare):
        for flipped in FLIPS.get(type(node.ops[0]), ()):
            other = ast.Compare(node.left, [flipped(), *node.ops[1:]], node.comparators)
            yield f"as `{ast.unparse(other)}`", other
    if isinstance(node, ast.BoolOp):
        for at, value in enumerate(node.values):
            rest = node.values[:at] + node.values[at + 1 :]
            yield f"without `{ast.unparse(value)}`", ast.BoolOp(node.op, rest) if rest[1:] else rest[0]


def mutants(source):
    """Return the text of each mutant, by a name such as "count_vote: `keep()` deleted"."""
    tree, found = ast.parse(source), {}
    for top in tree.body:
        for node in ast.walk(top):
            for what, other in changes(node):
                name = f"{getattr(top, 'name', 'top')}: `{ast.unparse(node)[:60]}` {what}"
                while name in found:
                    name += ", again"
                found[name] = ast.unparse(ast.fix_missing_locations(copy.deepcopy(tree, {id(node): other})))
    return found


def loses(lab, seeds, text):
    """Return the first run in which a program loses points, or ""."""
    folder = find(lab)
    with tempfile.TemporaryDirectory() as place:
        write_files(solution_files(folder, 0) | {"main.py": text.encode()}, Path(place, "app"))
        for seed in seeds:
            varied = load(folder).parse_with_seed(seed)
            checks = StudentProgramChecker(
                {seed: varied}, prepare_program_invocation(Path(place, "app", "main.py")), jail_limits()
            )
            for condition in varied.all_check_conditions():
                if (outcome := checks.check_condition(condition)).verdict.word != "passed":
                    return outcome.replay
    return ""


def grades(lab, seeds=(0,), only=""):
    """Yield the name of each mutant of a lab, and the run in which it loses points, or ""."""
    found = mutants((find(lab) / "solution/main.py").read_text())
    found = {name: text for name, text in found.items() if only in name}
    yield from zip(found, play_seeds(partial(loses, lab, seeds), found.values()), strict=True)


def agrees_with_notes(lab, name, run):
    """Return whether the lab's notes list this mutant if and only if it keeps all points."""
    return bool(run) != (f"* {name}" in (find(lab) / "notes.md").read_text())


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("labs", nargs="+")
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("--only", default="", help="a part of the names of the mutants")
    options = parser.parse_args()
    disagreements = []
    for lab in options.labs:
        lost = []
        for name, run in grades(lab, range(options.seeds), options.only):
            lost.append(bool(run))
            if not agrees_with_notes(lab, name, run):
                disagreements.append(f"{lab}: notes.md is wrong about {name}")
            print(f"{lab}  {run.removeprefix('lab replay ') or 'SURVIVES':34}{name}", flush=True)
        print(f"{lab}: {sum(lost)} of {len(lost)} mutants lose points")
    sys.exit("\n".join(disagreements) or 0)
