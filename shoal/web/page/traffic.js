// Shows the figures of a run's traffic, as ../../report/run_plots.py has computed them: a table, and curves over time.
import { html, nothing } from "./vendor/lit-html.js";
import { curveRows, sheetTable } from "./charts.js";
import { callCurves } from "./curves.js";
import { sampleNotes } from "./dots.js";
import { trafficSheet } from "./sheets.js";
import { groupedBy } from "./swarm.js";

const VIRTUAL = "These figures are from virtual time, which does not count computing.";
const RANDOM = "The seed has added random latencies, as in a search.";

/** Returns the `view` of curves.js for figures of a run or a cluster. */
export function viewOf({ timing }, axis, source, notes = []) {
  const warnings = [...(timing === "real" ? [] : [VIRTUAL]), ...(timing?.endsWith("random latencies") ? [RANDOM] : [])];
  return { axis, source, timing, notes: [...notes, ...warnings] };
}

/** Returns the points of a run's plot, each with the number of requests for which it stands, and a note if they are thinned. */
export function dotsOf({ points, counts }) {
  const drawn = groupedBy(points, (point) => point[2]), weighted = points.map((point) => [...point, counts[point[2]] / drawn.get(point[2]).length]);
  return { points: weighted, notes: sampleNotes(weighted, "The tables and the curves count all.") };
}

export function trafficTable(about, axis, traffic) {
  const view = viewOf(about, axis, traffic.name, traffic.notes);
  return html`${sheetTable(trafficSheet(view, traffic))}${view.notes.map((note) => html`<p class="soft">${note}</p>`)}`;
}

/** Renders the percentiles and the rate over time, as rows of a chart. */
export function trafficCurves(about, axis, { name, notes, over_time: { width_s: width, rows } }) {
  const note = `Each step has the figures of ${width} s.`;
  const steps = rows.map(([from, requests, errors, rate_per_s, p50_s, p95_s, p99_s]) => ({ from, until: from + width, requests, errors, rate_per_s, p50_s, p95_s, p99_s }));
  return steps.length ? callCurves(viewOf(about, axis, name, [note, ...notes]), steps).map(curveRows) : nothing;
}
