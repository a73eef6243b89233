// Splits time into periods at the edges of faults, and books calls and packets to them. It uses no browser APIs.
import { coveredIn, endOf, figuresOf, rateIn } from "./figures.js";

const SPREAD_S = 0.3; // drops are spread over the time between two polls, so some show this much before their fault
const BEFORE_FAULT_S = 10, SLIVER_S = 0.5;

/** Splits a span of time wherever a fault begins or ends: {from, until, faults}.
 * The end of a long calm is a period of its own, because the load of minutes ago is no measure for the fault that follows. */
export function periodsOf(begin, end, faults) {
  const inside = faults.flatMap((fault) => [fault.from, fault.until]).filter((at) => at > begin && at < end);
  const edges = [...new Set([begin, ...inside.sort((a, b) => a - b), end])];
  return edges.slice(1).map((until, n) => ({ from: edges[n], until, faults: faults.filter((fault) => fault.from <= edges[n] && fault.until >= until) }))
    .flatMap((period) => {
      const isLongCalm = !period.faults.length && period.until < end && period.until - period.from > 2 * BEFORE_FAULT_S, edge = period.until - BEFORE_FAULT_S;
      return isLongCalm ? [{ ...period, until: edge }, { ...period, from: edge }] : [period];
    });
}

/** Returns the periods that a span of time touches. */
function periodsMet(periods, from, until) {
  let low = 0, high = periods.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (periods[middle].until <= from) low = middle + 1;
    else high = middle;
  }
  while (high < periods.length && periods[high].from <= until) high += 1;
  return periods.slice(low, high);
}

/** Returns the periods to which a call counts: one for each fault during which it was open, or else the one in which it began. */
function periodsOfCall(periods, point) {
  const met = periodsMet(periods, point[0], endOf(point));
  const includes = (one, other) => other.faults.every((fault) => one.faults.includes(fault));
  const takesFrom = (one, other) => includes(one, other) && (one.faults.length > other.faults.length || one.from < other.from);
  return met.filter((period) => !met.some((other) => takesFrom(other, period)));
}

/** Returns the mean rates in a period; null if no sample lies within it. A sample across its edge would mix two periods. */
function ratesIn(steps, { from, until }) {
  const inside = steps.filter((step) => step.from >= from - 1e-4 && step.until <= until + 1e-4);
  return inside.length ? [0, 1].map((way) => inside.reduce((sum, step) => sum + step.rates[way], 0) / inside.length) : null;
}

/** Returns the periods with their figures: `rates` and `drops` of the `steps`, and `calls` of the `points`. Each is null if it was not measured.
 * `measured` are the spans of time in which calls were. A sliver of time is left out only if it has nothing to tell. */
export function withFigures(periods, steps, points, measured) {
  const calls = new Map(periods.map((period) => [period, []])), drops = new Map();
  for (const point of points) for (const period of periodsOfCall(periods, point)) calls.get(period).push(point);
  for (const step of steps) {
    // Across an edge, the period with more faults is the likely cause.
    const [cause] = periodsMet(periods, step.from, step.until + SPREAD_S).sort((a, b) => b.faults.length - a.faults.length);
    drops.set(cause, (drops.get(cause) ?? 0) + step.drops);
  }
  const isSliver = (period) => period.until - period.from < SLIVER_S, shown = new Set(periods.filter((period) => !isSliver(period)).flatMap((period) => period.faults));
  const tells = (period) => !isSliver(period) || periods.length === 1 || calls.get(period).length || drops.get(period) || period.faults.some((fault) => !shown.has(fault));
  return periods.filter(tells).map((period) => ({
    ...period,
    rates: ratesIn(steps, period),
    drops: drops.has(period) || coveredIn(steps, period) ? Math.round(drops.get(period) ?? 0) : null,
    calls: calls.get(period).length || coveredIn(measured, period) ? { ...figuresOf(calls.get(period)), rate_per_s: rateIn(points, period, measured) } : null,
  }));
}
