"""Runs the page's modules that need no browser in Node.js."""

import json
import subprocess

import msgspec

from shoal.web.document import FOLDER


def evaluate(node_js, modules, program, given=None):
    """What the body of a function returns. It has `given`, and all that the modules export."""
    names = ", ".join(f'await import("./{module}.js")' for module in modules.split())
    script = f"""
    import {{ readFileSync }} from "node:fs";
    Object.assign(globalThis, {names});
    console.log(JSON.stringify(((given) => {{ {program} }})(JSON.parse(readFileSync(0)))));
    """
    command = [node_js, "--input-type=module", "-e", script]
    return json.loads(subprocess.check_output(command, input=msgspec.json.encode(given), cwd=FOLDER))


def evaluate_on_journal(node_js, modules, program, journal):
    """The same, with the page's copy of a `journal`."""
    message = {"begin": journal.begin, "now": journal.now, "records": journal.records_for_initial_page_load}
    program = f"const journal = new Journal(); journal.take(given); {program}"
    return evaluate(node_js, f"journal {modules}", program, message)
