// Defines the plots that are lines of steps, and makes their SVG and CSV. It uses no browser APIs.
// A `view` is {axis, source, timing, notes}: the time, whose figures they are, whether the time is real, and what a reader must know.
import { duration } from "./latency.js";
import { PICTURE_WIDTH, lineShape, pictureOf } from "./picture.js";
import { linearScale, logScale } from "./scale.js";
import { bitRate } from "./series.js";
import { figure } from "./swarm.js";

const PICTURE_HEIGHT = 260, SHORTEST_S = 1e-5;
const LINE_STYLES = [{ color: "--ok" }, { color: "--second", dashes: "5 2" }, { color: "--third", dashes: "2 2" }], FAILURES = { color: "--failed" };

const perSecond = (rate) => `${figure(Number(rate.toPrecision(3)))} /s`;
const lengthOf = (step) => step.until - step.from;

/** One plot. A step is {from, until, ...}, and a line is {label, value, color, dashes}. A line has gaps where its value is null, or no step is. */
class Curves {
  constructor(view, steps, fields) {
    const values = steps.flatMap((step) => fields.lines.map((line) => line.value(step))).filter((value) => value !== null);
    Object.assign(this, { view, steps, isEmpty: !values.length, title: `${fields.name} of ${view.source}`, ...fields });
    [this.least, this.most] = values.reduce(([least, most], value) => [Math.min(least, value), Math.max(most, value)], [Infinity, 0]);
  }

  /** Returns the ticks, [y, label], and the path of each line, in an area of this size. */
  layout(width, height) {
    const { y, ticks } = this.isLog && !this.isEmpty ? logScale(Math.max(SHORTEST_S, this.least), this.most, height) : linearScale(Math.max(this.floor ?? 1, this.most), height);
    const x = (at) => (width * this.view.axis.part(at)).toFixed(1);
    const path = ({ value }) => this.steps.filter((step) => value(step) !== null).map((step, n, known) =>
      `${n > 0 && step.from - known[n - 1].until < 1e-4 ? "V" : `M${x(step.from)} `}${y(value(step)).toFixed(1)}H${x(step.until)}`).join("");
    return { ticks: this.isEmpty ? [] : ticks.map((tick) => [y(tick), this.format(tick)]), paths: this.lines.map(path) };
  }

  /** Returns the values at a time, in words. */
  describe(at) {
    const step = this.steps.find((candidate) => candidate.from <= at && at < candidate.until), known = step ? this.lines.filter(({ value }) => value(step) !== null) : [];
    const values = known.map(({ label, value }) => `${label} ${this.format(value(step))}`).join(", ");
    return `${this.view.axis.text(step?.from ?? at)}: ${step ? values || "no call began" : "not measured"}`;
  }

  picture() {
    const { axis, notes } = this.view, { ticks, paths } = this.layout(PICTURE_WIDTH, PICTURE_HEIGHT), { title, quantity, lines } = this;
    const keys = lines.map((line) => ({ label: line.label, line })), shapes = lines.map((line, n) => lineShape(paths[n], line)).join("\n");
    return pictureOf({ title, axis, ticks, quantity, keys, shapes, notes, height: PICTURE_HEIGHT });
  }

  rows() {
    const { axis, source, timing } = this.view;
    return this.steps.flatMap((step) => {
      const faults = axis.faults.filter((fault) => fault.from < step.until && fault.until > step.from).map((fault) => fault.text).join("; ");
      return this.cells(step).map((cells) => ({ source, [axis.column("from")]: step.from, [axis.column("until")]: step.until, ...cells, faults, timing }));
    });
  }
}

/** Returns the plots of the throughput and of the drops. `steps` are those of series.js. */
export function loadCurves(view, steps, ways) {
  const dropRate = (step) => step.drops / lengthOf(step);
  return [
    new Curves(view, steps, {
      name: "Throughput", quantity: "Throughput", height: 120, floor: 1000, format: bitRate,
      lines: ways.map((label, n) => ({ label, value: (step) => step.rates[n], ...LINE_STYLES[n] })),
      cells: (step) => ways.map((direction, n) => ({ direction, throughput_bit_per_s: step.rates[n] })),
    }),
    new Curves(view, steps, {
      name: "Dropped packets", quantity: "Packets a second", height: 60, format: perSecond,
      lines: [{ label: "dropped", value: dropRate, ...FAILURES }],
      cells: (step) => [{ dropped_packets_per_s: dropRate(step) }],
    }),
  ];
}

/** Returns the plots of the percentiles and of the rate. `seconds` have the figures of figures.js, or those of a report. */
export function callCurves(view, seconds) {
  const errorRate = (second) => second.errors / lengthOf(second);
  return [
    new Curves(view, seconds, {
      name: "Percentiles", hint: seconds.length ? `of each ${Number(lengthOf(seconds[0]).toFixed(3))} s` : "", quantity: "Latency, log scale", height: 130, isLog: true, format: duration,
      lines: ["p50", "p95", "p99"].map((label, n) => ({ label, value: (second) => second[`${label}_s`], ...LINE_STYLES[n] })),
      cells: ({ requests, p50_s, p95_s, p99_s }) => [{ requests, p50_s, p95_s, p99_s }],
    }),
    new Curves(view, seconds, {
      name: "Rate", quantity: "Requests a second", height: 90, format: perSecond,
      lines: [{ label: "answered", value: (second) => second.rate_per_s, ...LINE_STYLES[0] }, { label: "failed", value: errorRate, ...FAILURES, dashes: "5 2" }],
      cells: ({ requests, errors, rate_per_s }) => [{ requests, errors, rate_per_s }],
    }),
  ];
}
