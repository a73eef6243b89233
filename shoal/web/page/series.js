// Reads the samples of ../load_samples.py and the calls of ../durations.py for one link, port or pair. It uses no browser APIs.
import { subjectKey } from "./sites.js";

const UNITS = ["bit/s", "kbit/s", "Mbit/s", "Gbit/s"];
const THREE_DIGITS = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, useGrouping: false }).format;

/** Returns a function that formats rates in one unit, which suits the greatest of these. */
export function bitRateIn(rates) {
  const most = rates.reduce((a, b) => Math.max(a, b), 0), power = Math.max(0, Math.min(UNITS.length - 1, Math.floor(Math.log10(Number(most.toPrecision(3))) / 3)));
  return (rate) => `${power ? THREE_DIGITS(rate / 1000 ** power) : Math.round(rate)} ${UNITS[power]}`;
}

export function bitRate(rate) {
  return bitRateIn([rate])(rate);
}

/** Returns [bytes from the key's first end to its second, bytes back, drops]; null if the sample does not know them. */
export function amountsIn(sample, key) {
  const find = (wanted) => sample.flows.find(([name]) => name === wanted)?.slice(1), [kind, ...ends] = key.split(" ");
  const amounts = find(key) ?? (sample.is_partial && kind !== "link" ? null : [0, 0, 0]);
  // A balancer hides the caller of a dropped packet, so that drop counts for every pair of its service.
  if (amounts && kind === "pair") for (const end of new Set(ends)) amounts[2] += find(subjectKey(kind, "", end))?.[2] ?? 0;
  return amounts;
}

/** Returns all that can be plotted, the links first: {key, group, title, ways, wayColumns, isReversed, bytes}. */
export function subjectsOf(samples, { links, hosts }) {
  const bytes = new Map(), owners = new Map();
  for (const { flows } of samples) for (const [key, there, back] of flows) bytes.set(key, (bytes.get(key) ?? 0) + there + back);
  for (const { number, owner } of hosts.flatMap((host) => host.ports ?? [])) {
    const key = subjectKey("port", String(number));
    owners.set(key, new Set([...(owners.get(key) ?? []), owner]));
  }
  const between = (key, group, one, other) =>
    ({ key, group, title: `${one} ↔ ${other}`, ways: one === other ? [`within ${one}`] : [`${one} → ${other}`, `${other} → ${one}`],
      wayColumns: one === other ? ["within"] : ["first_to_second", "second_to_first"], isReversed: one > other });
  const others = [...new Set([...owners.keys(), ...bytes.keys()])].sort(new Intl.Collator("en", { numeric: true }).compare).map((key) => [key, ...key.split(" ")]);
  return [
    ...links.map((link) => between(link.name, "Links", link.one, link.other)),
    ...others.filter(([, kind]) => kind === "port").map(([key, , , number]) =>
      ({ key, group: "Published ports", title: `port ${number}${owners.has(key) ? ` of ${[...owners.get(key)].slice(0, 3).join(", ")}` : ""}`, ways: ["to the port", "from the port"],
        wayColumns: ["to_port", "from_port"] })),
    ...others.filter(([, kind, one]) => kind === "pair" && one).map(([key, , one, other]) => between(key, "Services and containers", one, other)),
  ].map((subject) => ({ ...subject, bytes: bytes.get(subject.key) ?? 0 }));
}

/** Returns the measured periods of a subject: {from, until, rates in bit/s, drops}. Times count from `origin`. */
export function stepsOf(samples, subject, origin) {
  return samples.flatMap((sample) => {
    const amounts = amountsIn(sample, subject.key), rates = amounts?.slice(0, 2).map((bytes) => (8 * bytes) / (sample.until - sample.from));
    return amounts ? [{ from: sample.from - origin, until: sample.until - origin, rates: subject.isReversed ? rates.reverse() : rates, drops: amounts[2] }] : [];
  });
}

/** Returns the calls of a subject as the points of latency.js, from the journal's entries.
 * A seventh field says for how many calls a point stands, and an eighth how long Shoal has waited for it. */
export function callsOf(entries, subject, origin) {
  return entries.filter(({ value }) => value.subjects.includes(subject.key))
    .flatMap(({ at, value: { count, points } }) => points.map(([began, ...rest]) => [began - origin, ...rest, count / points.length, at - began]));
}
