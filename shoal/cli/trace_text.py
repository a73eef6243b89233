"""Formats the output of `shoal trace`."""

import re
import textwrap

from shoal.cli.packet_trace import PacketPath
from shoal.cluster.capture.hops import Hop
from shoal.node.datapath.drops import DropReason
from shoal.node.wire import show
from shoal.scenario.schema.fault_text import describe_active_fault

PLACE_COLUMN = 15
"""The output column where the node and interface start, after the time."""
FAULT_DROPS = {DropReason.CONTAINER_FAULT, DropReason.UNDERLAY_FAULT, DropReason.PORT_CLOSED}
STAGES = {
    "transmit": "sent",
    "answer": "answered",
    "encapsulate": "into the tunnel",
    "receive": "out of the tunnel",
    "deliver": "delivered",
}
ON_THE_LAN = {"encapsulate": "onto the LAN", "receive": "from the LAN"}


def format_path(walk: PacketPath) -> list[str]:
    """Format the output of `shoal trace`: a summary, then each packet with the interfaces that it passed."""
    lines = [format_path_summary(walk)]
    begun, shown = walk.steps[0].at_ns if walk.steps else 0, [""]
    for step, reason in zip(walk.steps, walk.reasons, strict=True):
        macs, *headers = show.describe_layers(step.frame)
        if [macs, *headers] != shown:
            lines += ["", f"{', '.join(headers)}  ({macs})"]
            shown = [macs, *headers]
        place = f"{step.node} {step.point.interface}"
        lines.append(
            f"{(step.at_ns - begun) / 1e6:10.3f} ms  {place:<22} {_describe_hop(step, reason)}".rstrip()
        )
    lines.append("")
    lines += warnings_about(walk)
    lost = "MAYBE LOST" if walk.culprits or walk.suspects or walk.links[1:] else "LOST"
    lines += (f"{lost} on the link {link.route}, which has dropped packets meanwhile" for link in walk.links)
    for word, faults in (("LOST", walk.culprits), ("MAYBE LOST", walk.suspects)):
        for node, seen in faults:
            what = f"{describe_active_fault(seen)}, {seen.remaining_s:.0f} s left"
            lines.append(f"{word} to fault {seen.fault.id} on {node}: {what}")
    if not (walk.steps or walk.missed or walk.links):
        lines.append(_explain_empty_capture(walk))
    if walk.arp_error:
        lines.append(f"LOST: {walk.arp_error}")
    if walk.refused and any(step.loss in FAULT_DROPS for step in walk.steps):
        lines.append("The connection was refused by a fault.")
    elif walk.refused:
        lines.append("The connection was refused: no program listens there.")
    else:
        lines.append("There was an answer." if walk.answered else "There was NO answer.")
    return lines


def format_path_summary(walk: PacketPath) -> str:
    """Summarize a traced path in one line: "client > node-1 > tunnel > node-2 > web: answered, 1.2 ms"."""
    places = [*walk.places, "..."] if walk.missed or walk.gaps else [*walk.places]
    if walk.answered:
        what = "answered"
    elif walk.refused:
        what = "refused"
    else:
        what = "no answer"
    took_ms = 1000 * walk.round_trip_s
    is_timed = took_ms and not walk.missed and (walk.answered or walk.refused)
    return f"{' > '.join(places)}: {what}" + (f", {took_ms:.1f} ms" if is_timed else "")


def warnings_about(walk: PacketPath) -> list[str]:
    """Return a line for each thing that the trace does not know."""
    lines = [f"INCOMPLETE: {gap}." for gap in walk.gaps]
    if walk.missed:
        lines.append(f"INCOMPLETE: {', '.join(walk.missed)} did not answer in time, so steps are missing.")
    if walk.is_ambiguous:
        lines.append(
            "UNCERTAIN: the container made several such calls at once. This is the path of one of them."
        )
    return lines


def _explain_empty_capture(walk: PacketPath) -> str:
    """Explain why no packet was captured."""
    if walk.answered:
        return "No packet left the container: it has this address itself."
    return f"Nothing was sent: {walk.output or 'no packet left the container'}"


def wrap_to_width(line: str, width: int) -> list[str]:
    """Wrap a line to ``width`` characters; a width of 0 disables wrapping.

    In an overlong table row (columns separated by two or more spaces), the last column goes on a new line.
    """
    if not width or len(line) <= width:
        return [line]
    parts = re.fullmatch(r"(\s*\S.*\S) {2,}(\S.*)", line)
    if parts is None:
        return textwrap.wrap(line, width, subsequent_indent="    ")
    indent = " " * (PLACE_COLUMN + 2)
    below = textwrap.wrap(parts[2], width, initial_indent=indent, subsequent_indent=indent)
    return [*wrap_to_width(parts[1], width), *below]


def _describe_hop(step: Hop, reason: str) -> str:
    if step.loss:
        return f"DROPPED: {step.verdict}: {reason}"
    is_lan = step.point.outer is None
    what = (ON_THE_LAN if is_lan else STAGES).get(step.point.stage) or STAGES[step.point.stage]
    return f"{what:<18} {reason}"
