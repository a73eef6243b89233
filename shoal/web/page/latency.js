// Plots the latency and the outcome of operations over time, on a canvas. Every operation is drawn.

export const PAD = 9; // pixels above and below the scale, so that no mark is cut off
export const STRIP = 16; // the height of one outcome's strip below the scale
const NEAR_PIXELS = 16, SHORTEST_S = 1e-5;
const TICK_PIXELS = 18, BIN_PIXELS = 24, LEVEL_PIXELS = 72;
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

/** Returns the median latency of some points. A point that stands for several calls has their number as its seventh field. */
export function medianOf(points) {
  let half = points.reduce((sum, point) => sum + (point[6] ?? 1), 0) / 2;
  return [...points].sort((a, b) => a[1] - b[1]).find((point) => (half -= point[6] ?? 1) <= 0)[1];
}

/** Returns the latencies of 1, 2 and 5 times a power of ten, from the last one below `least` to the first above `most`. */
function roundValues(least, most) {
  const values = [];
  for (let power = Math.floor(Math.log10(least)) - 1; power <= Math.log10(most) + 1.1; power += 1) values.push(...[1, 2, 5].map((factor) => Number(`${factor}e${power}`)));
  return values.slice(values.findLastIndex((value) => value <= least), values.findIndex((value) => value > most) + 1);
}

/** One plot. A point is [began, latency or null, mark, who, what, said], as ../system.py makes it. */
export class Latency {
  hidden = new Set();

  /** `part` maps a time to 0..1 of the width; `height` is that of the scale, in pixels. */
  constructor(points, part, height) {
    Object.assign(this, { part, height, groups: new Map(Object.keys(MARKS).map((mark) => [mark, []])) });
    let least = Infinity, most = SHORTEST_S;
    for (const point of points) {
      this.groups.get(point[2]).push(point);
      if (point[1] === null) this.hasEndless = true;
      else [least, most] = [Math.min(least, point[1]), Math.max(most, point[1])];
    }
    for (const [mark, some] of this.groups) if (!some.length) this.groups.delete(mark);
    least = Math.max(SHORTEST_S, Math.min(least, most));
    this.values = roundValues(least, most);
    if (this.values.length > height / TICK_PIXELS / 1.4) { // there is room only for the powers of ten
      const low = Math.floor(Math.log10(least)), high = Math.max(low + 1, Math.ceil(Math.log10(most)));
      this.values = Array.from({ length: high - low + 1 }, (_, n) => 10 ** (low + n));
    }
    [this.low, this.high] = [this.values[0], this.values.at(-1)].map(Math.log10);
  }

  /** Returns the pixels from the top. An operation without an end has a row of its own there. */
  y(latency) {
    if (latency === null) return PAD;
    const top = this.hasEndless ? PAD + 20 : PAD, up = (Math.log10(Math.max(SHORTEST_S, latency)) - this.low) / (this.high - this.low);
    return this.height - PAD - up * (this.height - PAD - top);
  }

  /** Returns [y, label] for the round values that have room. */
  get ticks() {
    const ticks = [];
    for (const value of this.values) if (!ticks.length || ticks.at(-1)[0] - this.y(value) >= TICK_PIXELS) ticks.push([this.y(value), duration(value)]);
    return this.hasEndless ? [[PAD, "no reply"], ...ticks] : ticks;
  }

  /** Returns the stretches in which most successful operations took about the same time: {left, right, median}, in pixels. */
  levels(width) {
    const bins = [], levels = [], isNear = (a, b) => Math.abs(a - b) <= LEVEL * b;
    for (const point of this.groups.get("ok") ?? []) (bins[Math.floor((this.part(point[0]) * width) / BIN_PIXELS)] ??= []).push(point);
    bins.forEach((points, n) => {
      const median = medianOf(points), last = levels.findLast((level) => n <= level.bin + 3 && isNear(median, level.median));
      if (points.filter((point) => isNear(point[1], median)).length <= points.length / 2) return;
      if (last) Object.assign(last, { bin: n, points: last.points.concat(points) });
      else levels.push({ left: n * BIN_PIXELS, bin: n, median, points });
    });
    return levels.map(({ left, bin, points }) => ({ left, right: (bin + 1) * BIN_PIXELS, median: medianOf(points) })).filter(({ left, right }) => right - left >= LEVEL_PIXELS);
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
    const marks = [...this.groups.keys()], rank = (mark) => (MARKS[mark].isAlarm ? 0 : this.groups.get(mark).length);
    for (const mark of [...marks].sort((a, b) => rank(b) - rank(a))) {
      const color = style.getPropertyValue(MARKS[mark].color), image = stamp(MARKS[mark], color, scale), places = new Set(), columns = new Set();
      for (const [began, latency] of this.groups.get(mark)) {
        const x = Math.round(this.part(began) * width);
        columns.add(x);
        places.add(1024 * x + Math.round(this.y(latency))); // a second mark on the same pixel would look the same
      }
      if (!this.hidden.has(mark)) for (const place of places) pen.drawImage(image, (place >> 10) - 8, (place & 1023) - 8, 16, 16);
      pen.fillStyle = color;
      for (const x of columns) pen.fillRect(x - 1, this.height + STRIP * marks.indexOf(mark) + 4, 2, STRIP - 4);
    }
    Object.assign(pen, { font: "600 14px system-ui, sans-serif", textAlign: "center", lineWidth: 4, lineJoin: "round", fillStyle: style.getPropertyValue("--ink"), strokeStyle: style.getPropertyValue("--card") });
    for (const { left, right, median } of this.hidden.has("ok") ? [] : this.levels(width)) {
      const y = this.y(median), label = [duration(median), (left + right) / 2, y > 26 ? y - 9 : y + 19];
      pen.strokeText(...label);
      pen.fillText(...label);
    }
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
