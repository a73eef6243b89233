// Reads the samples of ../load_samples.py and the calls of ../durations.py for one link, port or pair. It uses no browser APIs.
import { subjectKey } from "./sites.js";

const UNITS = ["bit/s", "kbit/s", "Mbit/s", "Gbit/s"];
const NOTICED_S = 0.3; // a poll shows a fault up to so much later than its first drops
const BEFORE_FAULT_S = 10;

export function bitRate(rate) {
  const rounded = Number(rate.toPrecision(3)), power = Math.max(0, Math.min(UNITS.length - 1, Math.floor(Math.log10(rounded) / 3)));
  return `${power ? Number((rounded / 1000 ** power).toPrecision(3)) : Math.round(rounded)} ${UNITS[power]}`;
}

/** Returns [bytes from the key's first end to its second, bytes back, drops]; null if the sample does not know them. */
export function amountsIn(sample, key) {
  const find = (wanted) => sample.flows.find(([name]) => name === wanted)?.slice(1), [kind, ...ends] = key.split(" ");
  const amounts = find(key) ?? (sample.is_partial && kind !== "link" ? null : [0, 0, 0]);
  // A balancer hides the caller of a dropped packet, so that drop counts for every pair of its service.
  if (amounts && kind === "pair") for (const end of new Set(ends)) amounts[2] += find(subjectKey(kind, "", end))?.[2] ?? 0;
  return amounts;
}

/** Returns all that can be plotted, the links first: {key, group, title, ways, isReversed, bytes}. */
export function subjectsOf(samples, { links, hosts }) {
  const bytes = new Map(), owners = new Map();
  for (const { flows } of samples) for (const [key, there, back] of flows) bytes.set(key, (bytes.get(key) ?? 0) + there + back);
  for (const { number, owner } of hosts.flatMap((host) => host.ports ?? [])) {
    const key = subjectKey("port", String(number));
    owners.set(key, new Set([...(owners.get(key) ?? []), owner]));
  }
  const between = (key, group, one, other) =>
    ({ key, group, title: `${one} ↔ ${other}`, ways: one === other ? [`within ${one}`] : [`${one} → ${other}`, `${other} → ${one}`], isReversed: one > other });
  const others = [...new Set([...owners.keys(), ...bytes.keys()])].sort(new Intl.Collator("en", { numeric: true }).compare).map((key) => [key, ...key.split(" ")]);
  return [
    ...links.map((link) => between(link.name, "Links", link.one, link.other)),
    ...others.filter(([, kind]) => kind === "port").map(([key, , , number]) =>
      ({ key, group: "Published ports", title: `port ${number}${owners.has(key) ? ` of ${[...owners.get(key)].slice(0, 3).join(", ")}` : ""}`, ways: ["to the port", "from the port"] })),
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

/** Returns the calls of a subject as the points of latency.js. A seventh field says for how many calls a point stands. */
export function callsOf(groups, subject, origin) {
  return groups.filter((group) => group.subjects.includes(subject.key))
    .flatMap(({ count, points }) => points.map(([began, ...rest]) => [began - origin, ...rest, count / points.length]));
}

/** Splits a span of time wherever a fault begins or ends: {from, until, faults}. Slivers are left out.
 * The end of a long calm is a period of its own, because the load of minutes ago is no measure for the fault that follows. */
export function periodsOf(begin, end, faults, shortest) {
  const edges = [begin, ...faults.flatMap((fault) => [fault.from, fault.until]).filter((at) => at > begin && at < end).sort((a, b) => a - b), end];
  return edges.slice(1).map((until, n) => ({ from: edges[n], until })).filter(({ from, until }) => until - from >= shortest)
    .map(({ from, until }) => ({ from, until, faults: faults.filter((fault) => fault.from <= from && fault.until >= until) }))
    .flatMap((period) => {
      const isLongCalm = !period.faults.length && period.until < end && period.until - period.from > 2 * BEFORE_FAULT_S, edge = period.until - BEFORE_FAULT_S;
      return isLongCalm ? [{ ...period, until: edge }, { ...period, from: edge }] : [period];
    });
}

/** Returns the period to which a span of time counts. Across an edge, that is the one with more faults: they are the likely cause. */
export function periodOf(periods, from, until) {
  return periods.reduce((best, period) => (period.until > from && period.from <= until && period.faults.length > (best?.faults.length ?? -1) ? period : best), null);
}

/** Returns the mean rates and the drops of one of the periods, or null if it was not measured. A sample across its edge would blur the rates. */
export function totalsIn(steps, period, periods) {
  const touching = steps.filter((step) => step.until > period.from && step.from < period.until), inside = touching.filter((step) => step.from >= period.from && step.until <= period.until);
  const used = inside.length ? inside : touching, mean = (way) => used.reduce((sum, step) => sum + step.rates[way], 0) / used.length;
  const drops = steps.filter((step) => periodOf(periods, step.from, step.until + NOTICED_S) === period).reduce((sum, step) => sum + step.drops, 0);
  return used.length ? { rates: [mean(0), mean(1)], drops } : null;
}
