"""The subcommands of `shoal` with their summaries, and the text of `shoal --help`. It loads quickly."""

from shoal.system.machine.installation import installed_path, manual_page

SUMMARY = "Run emulated Docker hosts, and find out which faults break a system."
EXAMPLES = (
    "shoal demo                       take the guided tour",
    "shoal up -d                      run a cluster of three hosts",
    'eval "$(shoal env node-1)"       send docker commands to node-1',
    "shoal stop                       stop the cluster, and keep it",
    "shoal try -- pytest tests/       find out what breaks ./compose.yaml",
    "shoal lab list                   show the labs of the course",
)
PLACES = (f"Manual:   {manual_page()}", f"Examples: {installed_path('examples')}")
SECTIONS = {
    "Run a cluster": {
        "doctor": "Check what works on this machine, and what is missing.",
        "up": "Start or resume a cluster of emulated Docker hosts.",
        "env": "Print the variables that point the docker command at a host.",
        "ps": "Show the containers of all hosts.",
        "chaos": "Inject faults, such as partitions and packet loss.",
        "kill": "Kill a host, as a power failure does.",
        "down": "Stop a cluster and delete it, with its volumes.",
    },
    "Find out what breaks a system": {
        "try": "Find out which faults break a Compose project.",
        "play": "Play a scenario of faults on a live cluster.",
        "sim": "Play a scenario on virtual time, or search many seeds for failures.",
    },
    "Take or teach a course": {
        "lab": "Start, check or write the labs of a course, from bridges to Raft.",
        "grade": "Grade the submissions of a class.",
    },
    "Get to know Shoal": {
        "demo": "Take the guided tour.",
        "incident": "Play failures that real Docker swarms had.",
        "completion": "Print a script for tab completion in your shell.",
    },
    "Manage hosts": {
        "status": "Show the hosts of a cluster.",
        "stop": "Stop a cluster and keep its data.",
        "pause": "Freeze a host.",
        "resume": "Resume a frozen host.",
        "restart": "Restart a host.",
    },
    "Watch the network": {
        "web": "Show a cluster or a simulated run in the browser.",
        "trace": "Follow a packet, or all that a command causes.",
        "capture": "Capture the packets of all hosts for Wireshark.",
        "tables": "Show the forwarding tables of a host.",
        "drops": "Show which packets were dropped, and why.",
    },
    "Look inside the hosts": {
        "logs": "Show the logs of the hosts.",
        "events": "Show the latest events of the hosts.",
        "mqtt": "Subscribe to the telemetry of the hosts over MQTT.",
        "metrics": "Show the metrics of a host, or set up Prometheus.",
        "etcdctl": "Run etcdctl against the cluster's etcd.",
    },
    "Check files and programs": {
        "scenario": "Validate scenario files, and list their steps and invariants.",
        "judge": "Check a saved run or a Jepsen history.",
        "maelstrom": "Test programs that speak Maelstrom's protocol.",
    },
    "Control simulated time": {
        "wait": "Advance virtual time.",
        "save": "Save the current state under a name.",
        "rewind": "Go back to a saved state.",
    },
    "Use several machines": {
        "certs": "Create TLS certificates for a swarm on several machines.",
        "connect": "Connect to a swarm on other machines.",
    },
}
"""All subcommands with their summaries, under the headings of `shoal --help`."""
COMMANDS = {name: summary for commands in SECTIONS.values() for name, summary in commands.items()}
DESCRIBED_SECTIONS = 3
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
    lines += ["", *(f"  {place}" for place in PLACES)]
    return "\n".join(lines) + "\n"
