// Lays out the tables of figures, for the screen and for CSV. It uses no browser APIs.
// A sheet is {title, heads, rows}. A row is {cells, record, isFaulty}: its texts, and its numbers by the names of CSV's columns.
// A column has one unit, and a cell one line, so that a copied table stays a table.
import { coveredIn } from "./figures.js";
import { bitRateIn } from "./series.js";
import { figure } from "./swarm.js";

const NOTHING = "–";
const threeDigits = (number) => String(number >= 100 ? Math.round(number) : Number(number.toPrecision(3)));
const shown = (value, format) => (value === null || value === undefined ? NOTHING : format(value));
const milliseconds = (seconds) => `${threeDigits(1000 * seconds)} ms`;
const share = ({ errors, requests }) => `${errors < requests ? Math.min(99.9, threeDigits((100 * errors) / requests)) : 100}%`;

const CALL_HEADS = ["Failed", "Answers/s", "Median", "p95", "p99"];

function callCells(calls) {
  return [shown(calls?.requests, figure), shown(calls?.errors, figure), shown(calls?.rate_per_s, threeDigits), ...["p50_s", "p95_s", "p99_s"].map((name) => shown(calls?.[name], milliseconds))];
}

function callRecord(calls) {
  return Object.fromEntries(["requests", "errors", "rate_per_s", "p50_s", "p95_s", "p99_s"].map((name) => [name, calls?.[name]]));
}

/** Returns the sheet of one link, port or pair. `periods` are those of periods.js, and `unseen` the spans in which nothing was recorded.
 * While a port is `closed`, the user's machine refuses calls unseen, so such a period has no figures of calls. */
export function periodSheet({ axis, source, timing }, { ways, wayColumns }, periods, unseen, closed = []) {
  const hasCalls = periods.some((period) => period.calls?.requests), rate = bitRateIn(periods.flatMap((period) => period.rates ?? []));
  const row = (period) => {
    const { from, until, rates, drops } = period, unseenS = coveredIn(unseen, period), isClosed = coveredIn(closed, period) > 0;
    const calls = isClosed ? null : period.calls, cellsOfCalls = isClosed ? callCells(null).with(1, "port closed") : callCells(calls);
    const named = period.faults.map((fault) => `${fault.number} ${fault.text}${fault.from < axis.begin ? `, since ${axis.text(fault.from)}` : ""}`);
    const faults = unseenS >= 1 ? `${named.join("; ") || "none seen"} (${Math.round(unseenS)} s not recorded)` : named.join("; ") || "none";
    return {
      isFaulty: named.length > 0,
      cells: [`${axis.text(from)} to ${axis.text(until)}`, faults, ...ways.map((_, n) => shown(rates?.[n], rate)), shown(drops, figure), ...(hasCalls ? cellsOfCalls : [])],
      record: {
        source, [axis.column("from")]: from, [axis.column("until")]: until, faults: period.faults.map((fault) => fault.text).join("; "), not_recorded_s: unseenS,
        ...Object.fromEntries(wayColumns.map((name, n) => [`${name}_bit_per_s`, rates?.[n]])), dropped_packets: drops, ...(hasCalls ? callRecord(calls) : {}), timing,
      },
    };
  };
  return { title: `Periods of ${source}`, heads: ["Period", "Faults", ...ways, "Drops", ...(hasCalls ? ["Calls", ...CALL_HEADS] : [])], rows: periods.map(row) };
}

/** Returns the sheet of an entry of a run's traffic, as ../../report/run_plots.py gives it. */
export function trafficSheet({ axis, source, timing }, { total, faults, recoveries }) {
  const row = (name, period, figures, fault = {}) => {
    const calls = { requests: 0, ...figures, errors: figures?.failed ?? 0 }, { number, what, at, recovery_s } = fault;
    return {
      isFaulty: period === "during",
      cells: [period, name, ...callCells(calls).toSpliced(2, 0, shown(figures && calls, share))],
      record: { source, fault_number: number, fault_text: what, start_s: at, recovery_s, period, ...callRecord(calls), timing },
    };
  };
  const around = (fault, n) => ["before", "during", "after"].map((period) =>
    row(period === "during" ? `fault ${n + 1} at ${axis.text(fault.at)}: ${fault.what}${recoveries[n]}` : `fault ${n + 1}`, period, fault[period], { ...fault, number: n + 1 }));
  return { title: `Figures of ${source}`, heads: ["Period", "Fault", "Requests", ...CALL_HEADS.toSpliced(1, 0, "Failed\u00a0%")], rows: [row("", "in all", total), ...faults.flatMap(around)] };
}
