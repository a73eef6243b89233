// Computes the figures of the live page's calls, by the definitions of ../../scenario/results/requests.py. It uses no browser APIs.
// A report gets its figures from there. A call is a point of latency.js.
import { groupedBy } from "./swarm.js";

const ROUNDING = 1e-7;

/** Returns for how many calls a point stands. */
export function weightOf(point) {
  return point[6] ?? 1;
}

export function countOf(points) {
  return Math.round(points.reduce((sum, point) => sum + weightOf(point), 0));
}

/** Returns how long a call took. One without an end counts with the time for which Shoal has waited. */
export function tookOf(point) {
  return point[1] ?? point[7];
}

export function endOf(point) {
  return point[0] + tookOf(point);
}

/** Returns percentiles of the durations, by the nearest rank. */
export function percentilesOf(points, percents) {
  const ordered = points.toSorted((a, b) => tookOf(a) - tookOf(b)), total = ordered.reduce((sum, point) => sum + weightOf(point), 0);
  return percents.map((percent) => {
    let rank = (percent * total) / 100;
    return tookOf(ordered.find((point) => (rank -= weightOf(point)) <= ROUNDING));
  });
}

/** Returns the figures of some calls. Failed calls count in the percentiles. */
export function figuresOf(points) {
  const [p50, p95, p99] = points.length ? percentilesOf(points, [50, 95, 99]) : [null, null, null];
  return { requests: countOf(points), errors: countOf(points.filter((point) => point[2] !== "ok")), p50_s: p50, p95_s: p95, p99_s: p99 };
}

/** Returns for how long some spans of time cover a period. */
export function coveredIn(spans, { from, until }) {
  return spans.reduce((sum, span) => sum + Math.max(0, Math.min(until, span.until) - Math.max(from, span.from)), 0);
}

/** Returns the successful answers that arrived in a period, for each second of it in which calls were `measured`; else null. */
export function rateIn(points, period, measured) {
  const length = coveredIn(measured, period), endsIn = (point, { from, until }) => endOf(point) >= from && endOf(point) < until;
  const hasArrived = (point) => point[2] === "ok" && endsIn(point, period) && measured.some((span) => endsIn(point, span));
  return length > 0 ? countOf(points.filter(hasArrived)) / length : null;
}

/** Returns the figures of each whole second that was measured: of the calls that began in it, and the rate of the answers in it. */
export function secondsOf(points, measured) {
  const begun = groupedBy(points, (point) => Math.floor(point[0])), ended = groupedBy(points, (point) => Math.floor(endOf(point))), seconds = [];
  for (const span of measured) {
    for (let from = Math.ceil(span.from); from + 1 <= span.until; from += 1) {
      const second = { from, until: from + 1 };
      seconds.push({ ...second, ...figuresOf(begun.get(from) ?? []), rate_per_s: rateIn(ended.get(from) ?? [], second, [second]) });
    }
  }
  return seconds;
}
