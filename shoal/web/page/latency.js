// Plots the latency and the outcome of operations over time, on a canvas.
import { countOf, percentilesOf, weightOf } from "./figures.js";
import { groupedBy } from "./swarm.js";

export const PAD = 9; // pixels above and below the scale, so that no mark is cut off
export const STRIP = 16; // the height of one outcome's strip below the scale
const NEAR_PIXELS = 16, SHORTEST_S = 1e-5;
const TICK_PIXELS = 18, ROW_PIXELS = 20, DECADE_PIXELS = 75, CLIENTS_HEIGHT = 280;
const BIN_PIXELS = 24, LEVEL_PIXELS = 72, JUDGED_PIXELS = 800; // the last is the width at which the levels of clients are compared
const FAR = 3, OUTLIER_SHARE = 0.05; // an outlier is so many times beyond all successes, and outliers are so few
const CLIENT_COLORS = ["--ok", "--second", "--third", "--fourth", "--soft"];
const LABEL_SHIFTS = [-8, 20, -22, 34, -36]; // pixels from a level down to the foot of its label, the best first
const LEVEL = 0.1; // latencies that differ by less than this share are on one level

/** Each outcome has a shape of its own. A shape is an SVG path around 0,0, so the legend and the canvas share it. */
export const MARKS = {
  ok: { words: "succeeded", color: "--ok", isFilled: true, path: "M-2.2 0a2.2 2.2 0 1 0 4.4 0a2.2 2.2 0 1 0-4.4 0" },
  failed: { words: "failed", color: "--failed", lineWidth: 2, path: "M-3.5-3.5l7 7M-3.5 3.5l7-7" },
  unknown: { words: "unknown", color: "--unknown", lineWidth: 1.8, path: "M0-3.6L3.6 2.8h-7.2z" },
  lost: { words: "lost", color: "--lost", isFilled: true, isAlarm: true, path: "M0-5L5 0 0 5-5 0z" },
  wrong: { words: "in conflict", color: "--lost", isAlarm: true, path: "M-6-6h12v12h-12zM-1-1h2v2h-2z" },
  doubled: { words: "doubled", color: "--lost", isAlarm: true, lineWidth: 2, path: "M-6 0a6 6 0 1 0 12 0a6 6 0 1 0-12 0" },
};

export function duration(seconds) {
  return seconds < 1 ? `${Number((1000 * seconds).toPrecision(3))} ms` : `${Number(seconds.toPrecision(3))} s`;
}

export function pointText([began, latency, mark, who, what, said], when = `${began.toFixed(3)} s`) {
  const outcome = { lost: "confirmed, then lost", doubled: "written once, but a read has it more than once", wrong: "succeeded, in conflict with another operation" }[mark] ?? MARKS[mark].words;
  return `${when}, ${who}: ${what}; ${latency === null ? "no reply" : duration(latency)}; ${outcome}${said ? `: ${said}` : ""}`;
}

const medianOf = (points) => percentilesOf(points, [50])[0];
const isNear = (a, b) => Math.abs(a - b) <= LEVEL * b;

/** Returns the least and the most latency of some points. */
function rangeOf(points) {
  const [least, most] = points.reduce(([low, high], [, latency]) => [Math.min(low, latency), Math.max(high, latency)], [Infinity, SHORTEST_S]);
  return [Math.max(SHORTEST_S, Math.min(least, most)), most];
}

/** Returns the stretches in which most of the points took about the same time: {left, right, median}. `x` gives a point's pixels. */
function levelsOf(points, x) {
  const bins = [], levels = [];
  for (const point of points) (bins[Math.floor(x(point) / BIN_PIXELS)] ??= []).push(point);
  bins.forEach((some, n) => {
    const median = medianOf(some), last = levels.findLast((level) => n <= level.bin + 3 && isNear(median, level.median));
    if (some.filter((point) => isNear(point[1], median)).length <= some.length / 2) return;
    if (last) Object.assign(last, { bin: n, points: last.points.concat(some) });
    else levels.push({ left: n * BIN_PIXELS, bin: n, median, points: some });
  });
  return levels.map(({ left, bin, points: some }) => ({ left, right: (bin + 1) * BIN_PIXELS, median: medianOf(some) })).filter(({ left, right }) => right - left >= LEVEL_PIXELS);
}

/** Returns the successful points by client if a few clients keep to levels that differ, as in different sites; else null. */
function clientsApart(points, part) {
  const clients = groupedBy(points, (point) => point[3]);
  if (clients.size < 2 || clients.size > CLIENT_COLORS.length) return null;
  const levels = [...clients.values()].flatMap((own) => levelsOf(own, ([began]) => JUDGED_PIXELS * part(began)));
  const differ = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) >= JUDGED_PIXELS / 5 && a.median > (1 + 2 * LEVEL) * b.median;
  return levels.some((a) => levels.some((b) => differ(a, b))) ? new Map([...clients].sort(([a], [b]) => a.localeCompare(b))) : null;
}

/** One plot. A point is [began, latency or null, mark, who, what, said], as ../../report/run_plots.py makes it. */
export class Latency {
  hidden = new Set();

  /** `part` maps a time to 0..1 of the width; `height` is that of the scale, in pixels. The levels of several clients get more. */
  constructor(points, part, height) {
    const byMark = groupedBy(points, (point) => point[2]), ended = points.filter((point) => point[1] !== null), good = byMark.get("ok") ?? [];
    Object.assign(this, { part, groups: new Map(Object.keys(MARKS).filter((mark) => byMark.has(mark)).map((mark) => [mark, byMark.get(mark)])), clients: clientsApart(good, part) });
    this.height = this.clients ? Math.max(height, CLIENTS_HEIGHT) : height;
    // A few failures must not flatten all other points, so those that are far out get a row at the edge.
    const [fastest, slowest] = rangeOf(good), isFar = ([, latency, mark]) => !MARKS[mark].isAlarm && (latency > FAR * slowest || latency < fastest / FAR);
    const far = ended.filter(isFar), outliers = far.length <= OUTLIER_SHARE * good.length ? far : [];
    const [least, most] = rangeOf(outliers.length ? ended.filter((point) => !isFar(point)) : ended);
    this.rows = { endless: ended.length < points.length, longer: outliers.some((point) => point[1] > most), shorter: outliers.some((point) => point[1] < least) };
    this.#chooseScale(least, most);
  }

  /** Fits the scale to a narrow range, with ticks such as 20 and 50. A wide one goes from one power of ten to another. */
  #chooseScale(least, most) {
    const first = Math.floor(Math.log10(least)), last = Math.max(first + 1, Math.ceil(Math.log10(most)));
    const powers = Array.from({ length: last - first + 1 }, (_, n) => first + n), decades = Math.log10(most / least);
    if (decades > this.height / DECADE_PIXELS) return Object.assign(this, { low: first, high: last, values: powers.map((power) => Number(`1e${power}`)) });
    const margin = Math.max(0.1, (0.6 - decades) / 2), low = Math.log10(least) - margin, high = Math.log10(most) + margin;
    const values = [first - 1, ...powers].flatMap((power) => (decades < 1 ? [1, 2, 3, 5] : [1, 2, 5]).map((factor) => Number(`${factor}e${power}`)));
    return Object.assign(this, { low, high, values: values.filter((value) => Math.log10(value) >= low && Math.log10(value) <= high) });
  }

  /** Returns the pixels from the top. Operations without an end, and the outliers, have rows of their own. */
  y(latency) {
    if (latency === null) return PAD;
    const { endless, longer, shorter } = this.rows, top = PAD + ROW_PIXELS * (endless + longer), bottom = this.height - PAD - ROW_PIXELS * shorter;
    const up = (Math.log10(Math.max(SHORTEST_S, latency)) - this.low) / (this.high - this.low);
    return longer && up > 1 ? top - ROW_PIXELS : shorter && up < 0 ? bottom + ROW_PIXELS : bottom - Math.max(0, up) * (bottom - top);
  }

  /** Returns [y, label] for the round values that have room, and for the rows. */
  get ticks() {
    const ticks = [], rows = [["endless", null, "no reply"], ["longer", Infinity, "longer"], ["shorter", 0, "shorter"]];
    for (const value of this.values) if (!ticks.length || ticks.at(-1)[0] - this.y(value) >= TICK_PIXELS) ticks.push([this.y(value), duration(value)]);
    return [...rows.filter(([row]) => this.rows[row]).map(([, latency, label]) => [this.y(latency), label]), ...ticks];
  }

  /** Returns the successful points as [client, points, colour]. The client is "" if they are not told apart. */
  get series() {
    return this.clients ? [...this.clients].map(([client, points], n) => [client, points, CLIENT_COLORS[n]]) : [["", this.groups.get("ok") ?? [], MARKS.ok.color]];
  }

  /** Returns the marks in a plot of this width, in the order of drawing: {mark, client, color, count, places}. A place is [x, y]. */
  layers(width) {
    const rank = (mark) => (MARKS[mark].isAlarm ? 0 : this.groups.get(mark).length);
    return [...this.groups.keys()].sort((a, b) => rank(b) - rank(a)).flatMap((mark) =>
      (mark === "ok" ? this.series : [["", this.groups.get(mark), MARKS[mark].color]]).map(([client, points, color]) => {
        // A second mark on the same pixel would look the same.
        const pixels = new Set(points.map(([began, latency]) => 1024 * Math.round(this.part(began) * width) + Math.round(this.y(latency))));
        return { mark, client, color, count: countOf(points), places: [...pixels].map((pixel) => [pixel >> 10, pixel & 1023]) };
      }));
  }

  /** Draws all points, the rarer outcomes on top. Marks can cover each other, so each outcome also has a strip. */
  draw(canvas) {
    const scale = devicePixelRatio, width = canvas.clientWidth, style = getComputedStyle(canvas), pen = canvas.getContext("2d");
    const key = [width, scale, style.getPropertyValue("--ink"), ...this.hidden].join();
    if (canvas.drawn === key && canvas.drawnBy === this) return;
    Object.assign(canvas, { drawn: key, drawnBy: this, width: Math.round(width * scale), height: Math.round(canvas.clientHeight * scale) });
    pen.scale(scale, scale);
    pen.fillStyle = style.getPropertyValue("--line");
    for (const [y] of this.ticks) pen.fillRect(0, Math.round(y), width, 0.6);
    pen.fillRect(0, this.height, width, 1);
    const marks = [...this.groups.keys()];
    for (const { mark, color, places } of this.layers(width)) {
      const image = stamp(MARKS[mark], style.getPropertyValue(color), scale);
      if (!this.hidden.has(mark)) for (const [x, y] of places) pen.drawImage(image, x - 8, y - 8, 16, 16);
      pen.fillStyle = style.getPropertyValue(MARKS[mark].color);
      for (const x of new Set(places.map(([x]) => x))) pen.fillRect(x - 1, this.height + STRIP * marks.indexOf(mark) + 4, 2, STRIP - 4);
    }
    Object.assign(pen, { font: "600 14px system-ui, sans-serif", textAlign: "center", lineWidth: 4, lineJoin: "round", strokeStyle: style.getPropertyValue("--card") });
    for (const { x, y, text, color } of this.labels(width, (words) => pen.measureText(words).width)) {
      pen.fillStyle = style.getPropertyValue(color);
      pen.strokeText(text, x, y);
      pen.fillText(text, x, y);
    }
  }

  /** Returns the levels of all series in a plot of this width: {left, right, y, text, color}. The text has the median. */
  levels(width) {
    const about = this.groups.get("ok")?.some((point) => weightOf(point) > 1) ? "≈ " : "";
    return this.series.flatMap(([client, points, color]) => levelsOf(points, ([began]) => this.part(began) * width).map(({ left, right, median }) =>
      ({ left, right, y: this.y(median), text: `${client && `${client}: `}${about}${duration(median)}`, color: client ? color : "--ink" })));
  }

  /** Places the text of each level near it, where it covers no mark and no other text: {x, y, text, color}. A text without such a place is left out. */
  labels(width, widthOf) {
    const places = this.layers(width).filter(({ mark }) => !this.hidden.has(mark)).flatMap((layer) => layer.places), written = [];
    for (const { left, right, y: level, text, color } of this.hidden.has("ok") ? [] : this.levels(width)) {
      const half = widthOf(text) / 2, columns = [(left + right) / 2, left + half, right - half].map((x) => Math.max(half, Math.min(width - half, x)));
      const isFree = ({ x, y }) => y >= 12 && y <= this.height - 2
        && written.every((other) => Math.abs(other.y - y) > 14 || Math.abs(other.x - x) > other.half + half + 6)
        && places.every(([markX, markY]) => Math.abs(markX - x) > half + 3 || markY < y - 14 || markY > y + 4);
      const place = LABEL_SHIFTS.flatMap((shift) => columns.map((x) => ({ x, y: level + shift }))).find(isFree);
      if (place) written.push({ ...place, half, text, color });
    }
    return written;
  }

  /** Returns the shown point that is nearest to a place on the canvas, if one is near. */
  pointAt(x, y, width) {
    let nearest, least = NEAR_PIXELS;
    for (const [mark, points] of this.groups) {
      for (const point of this.hidden.has(mark) ? [] : points) {
        const across = Math.abs(this.part(point[0]) * width - x), distance = across > least ? across : Math.hypot(across, this.y(point[1]) - y);
        if (distance <= least) [nearest, least] = [point, distance];
      }
    }
    return nearest;
  }
}

/** Returns a small canvas with one mark: copying it is much faster than filling a path. */
function stamp({ path, isFilled, lineWidth = 1.3 }, color, scale) {
  const side = Math.round(16 * scale), image = Object.assign(document.createElement("canvas"), { width: side, height: side }), pen = image.getContext("2d");
  pen.setTransform(side / 16, 0, 0, side / 16, side / 2, side / 2);
  Object.assign(pen, { fillStyle: color, strokeStyle: color, lineWidth });
  pen[isFilled ? "fill" : "stroke"](new Path2D(path));
  return image;
}
