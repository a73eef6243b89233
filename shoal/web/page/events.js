// Reads the faults and the events from the journal, each fault once for all its hosts. It uses no browser APIs.
import { faultText, groupedBy, listed, topologyOf } from "./swarm.js";

const EVENTS_SHOWN = 12, FAULT_EVENTS_SHOWN = 4;

/** Returns the injected faults: {from, until, text, isOver}. An id that is used again gives another fault. */
function injectedFaults(journal) {
  const topology = topologyOf(journal), faults = [];
  for (const spans of groupedBy(journal.spans("fault"), (span) => span.value.id).values()) {
    let fault = null;
    for (const { from, until, value, isOver } of spans.sort((a, b) => a.from - b.from)) {
      if (!fault || from > fault.until) faults.push((fault = { from, until, isOver, parts: new Map() }));
      Object.assign(fault, { until: Math.max(fault.until, until), isOver: fault.isOver && isOver });
      fault.parts.set(value.node, value);
    }
  }
  return faults.map(({ parts, ...fault }) => ({ ...fault, text: faultText([...parts.values()], topology) }));
}

/** Returns the bars for faults, absent hosts and recording gaps, the earliest first. */
export function faultBars(journal) {
  return [
    ...injectedFaults(journal).map((fault) => ({ ...fault, look: "fault" })),
    ...journal.spans("absent").filter((span) => span.until > span.from || !span.isOver).map((span) => ({ ...span, text: span.value, look: "no" })),
    ...journal.spans("unseen").map((span) => ({ ...span, text: "not recorded", look: "unseen" })),
  ].sort((a, b) => a.from - b.from);
}

function peersText({ node, peers, is_back: isBack }) {
  return isBack ? `${node} has ${peers.join(", ")} among its peers again` : `${node} has dropped ${peers.join(", ")} from its peers`;
}

/** Returns all events in the order of time: {at, text}, with `isFault`, or with the record of `peers`. */
export function eventsOf(journal) {
  const edges = injectedFaults(journal).flatMap(({ from, until, text, isOver }) =>
    [{ at: from, text: `A fault begins: ${text}`, isFault: true }, ...(isOver ? [{ at: until, text: `A fault ends: ${text}`, isFault: true }] : [])]);
  return [
    ...edges.filter((edge) => edge.at > journal.begin),
    ...journal.between("event", -Infinity, Infinity).map(({ at, value }) => ({ at, text: value })),
    ...journal.between("peers", -Infinity, Infinity).map(({ at, value }) => ({ at, text: peersText(value), peers: value })),
  ].sort((a, b) => a.at - b.at);
}

/** Returns the last events, the newest first. Changes of peers share a line, whose `parts` they are, and nothing displaces the last faults. */
export function lastEvents(events) {
  const lines = [];
  let open = new Map(); // the lines of dropped and of returned peers since the last edge of a fault
  for (const event of events) {
    if (event.isFault) open = new Map();
    const line = event.peers && open.get(event.peers.is_back);
    if (line) line.parts.push(event);
    else lines.push({ ...event, parts: [event] });
    if (event.peers && !line) open = new Map([[event.peers.is_back, lines.at(-1)]]);
  }
  const faults = new Set(lines.filter((line) => line.isFault).slice(-FAULT_EVENTS_SHOWN));
  return lines.filter((line, n) => n >= lines.length - EVENTS_SHOWN || faults.has(line)).map(summed).reverse();
}

function summed(line) {
  if (line.parts.length === 1) return line;
  const nodes = [...new Set(line.parts.map((part) => part.peers.node))].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  return { ...line, text: `${listed(nodes)} ${nodes.length > 1 ? "have" : "has"} ${line.peers.is_back ? "peers again" : "dropped peers"}` };
}
