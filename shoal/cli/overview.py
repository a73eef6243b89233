"""The subcommands of `shoal` with their summaries, and the text of `shoal --help`. It imports nothing."""

from __future__ import annotations

SUMMARY = "Run a swarm of emulated Docker hosts, joined by a real overlay network."
EXAMPLES = (
    "shoal up -d                      run a cluster of three hosts",
    'eval "$(shoal env node-1)"       send docker commands to node-1',
    "shoal stop                       stop the cluster, and keep it",
    "shoal try -- pytest tests/       find out what breaks ./compose.yaml",
    "shoal lab list                   take or teach a course",
)
SECTIONS = {
    "Get started": {
        "demo": "Take the guided tour.",
        "try": "Find out which faults break a Compose project.",
        "up": "Start or resume a cluster of emulated Docker hosts.",
        "env": "Print the variables that point the docker command at a host.",
        "status": "Show the hosts of a cluster.",
        "stop": "Stop a cluster and keep its data.",
        "down": "Stop a cluster and delete it, with its volumes.",
    },
    "Test with scenarios and workloads": {
        "sim": "Play a scenario on virtual time.",
        "play": "Play a scenario on a live cluster.",
        "judge": "Check a saved run or a Jepsen history.",
        "scenario": "Validate scenario files, and list their steps and invariants.",
        "maelstrom": "Test programs that speak Maelstrom's protocol.",
    },
    "See what happens": {
        "ps": "Show the containers of all hosts.",
        "web": "Show a cluster or a simulated run in the browser.",
        "trace": "Follow a ping or a connection, hop by hop.",
        "capture": "Capture the packets of all hosts for Wireshark.",
    },
    "Break things": {
        "chaos": "Inject faults, such as partitions and packet loss.",
        "kill": "Kill a host, as a power failure does.",
        "pause": "Freeze a host.",
        "resume": "Resume a frozen host.",
        "restart": "Restart a host.",
    },
    "Look inside the hosts": {
        "tables": "Show the forwarding tables of a host.",
        "drops": "Show which packets were dropped, and why.",
        "logs": "Show the logs of the hosts.",
        "events": "Show the latest events of the hosts.",
        "mqtt": "Subscribe to the telemetry of the hosts over MQTT.",
        "metrics": "Show the metrics of a host, or set up Prometheus.",
        "etcdctl": "Run etcdctl against the cluster's etcd.",
    },
    "Control simulated time": {
        "wait": "Advance virtual time.",
        "save": "Save the current state under a name.",
        "rewind": "Go back to a saved state.",
    },
    "Learn and teach": {
        "incident": "Play failures that real Docker swarms had.",
        "lab": "Do the labs of a course, from bridges to Raft.",
        "grade": "Grade the submissions of a class.",
    },
    "Use several machines": {
        "certs": "Create TLS certificates for a swarm on several machines.",
        "connect": "Connect to a swarm on other machines.",
    },
    "Set up this machine": {
        "doctor": "Check what works on this machine, and what is missing.",
        "completion": "Print a script for tab completion in your shell.",
    },
}
"""All subcommands with their summaries, under the headings of `shoal --help`."""
COMMANDS = {name: summary for commands in SECTIONS.values() for name, summary in commands.items()}
DESCRIBED_SECTIONS = 4
"""The help describes the commands of the first sections, and only names the others."""
COLUMNS = 80
"""click lays the help out alike for all terminals of at least this width."""


def help_sections() -> dict[str, dict[str, str]]:
    """Return the command lists of `shoal --help`: for each heading, its rows as {name: description}."""
    sections = [*SECTIONS.items()]
    others = {heading: ", ".join(commands) for heading, commands in sections[DESCRIBED_SECTIONS:]}
    return {**dict(sections[:DESCRIBED_SECTIONS]), "More commands, each with its own --help": others}


def help_text(program: str) -> str:
    """Build the text of `shoal --help` without importing click.

    It must equal click's output for a wide terminal, which tests/shoal/cli/test_start.py checks.
    """
    lines = [f"Usage: {program} [OPTIONS] COMMAND [ARGS]...", "", f"  {SUMMARY}", ""]
    lines += [f"  {example}" for example in EXAMPLES]
    lines += ["", "Options:", "  --version   Show the version and exit."]
    lines += ["  -h, --help  Show this message and exit."]
    for heading, commands in help_sections().items():
        width = max(map(len, commands))
        lines += ["", f"{heading}:", *(f"  {name:{width}}  {summary}" for name, summary in commands.items())]
    return "\n".join(lines) + "\n"
