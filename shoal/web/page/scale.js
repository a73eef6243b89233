// Places times and values in a plot, and chooses round ticks. It uses no browser APIs.

const CLOCK_STEPS = [5, 10, 15, 30, 60, 120, 300]; // in seconds, for an axis with the time of day
const TOP = 9, BOTTOM = 2, TICK_ROOM = 20; // in pixels

/** A span of time with its faults. With `clock`, times are Unix times, and the ticks show the time of day. */
export class TimeScale {
  constructor(begin, end, faults, clock = null) {
    const margin = (end - begin) / 100, part = (at) => (Math.min(end, Math.max(begin, at)) - begin + margin) / (end - begin + 2 * margin);
    Object.assign(this, { begin, end, faults, clock, margin, part });
  }

  /** Returns the time at a part of the width, from 0 to 1. */
  timeAt(part) {
    return this.begin - this.margin + part * (this.end - this.begin + 2 * this.margin);
  }

  /** Returns a time in words. */
  text(at) {
    return this.clock?.(at) ?? `${at.toFixed(1).replace("-0.0", "0.0")} s`;
  }

  /** Returns the name of a column of CSV with such times. */
  column(name) {
    return `${name}_${this.clock ? "unix_s" : "s"}`;
  }

  /** Returns the ticks: {part, text, isOdd}. */
  get marks() {
    const rough = (this.end - this.begin) / 9, power = 10 ** Math.floor(Math.log10(rough)), ticks = [];
    const step = (this.clock && CLOCK_STEPS.find((seconds) => seconds >= 1.3 * rough)) || power * [1, 2, 5, 10].find((factor) => factor * power >= rough);
    for (let n = Math.ceil(this.begin / step); this.part(n * step) < 0.97; n += 1) ticks.push(n);
    return ticks.map((n) => ({ part: this.part(n * step), text: this.clock?.(n * step) ?? `${Number((n * step).toPrecision(6))} s`, isOdd: n % 2 !== 0 }));
  }
}

/** Returns a round number that is not below a value. Its half is round too. */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10].find((factor) => factor * power >= value * 0.999);
}

/** Returns a scale from 0 to at least `most`: {y, ticks}. `y` gives the pixels from the top. */
export function linearScale(most, height) {
  const top = roundUp(most);
  return { y: (value) => height - BOTTOM - ((height - BOTTOM - TOP) * value) / top, ticks: height > 3 * TICK_ROOM ? [0, top / 2, top] : [0, top] };
}

/** Returns a logarithmic scale between the powers of ten around two values. */
export function logScale(least, most, height) {
  const low = Math.floor(Math.log10(least)), high = Math.max(low + 1, Math.ceil(Math.log10(most))), room = height - 2 * TOP;
  const stride = Math.ceil((TICK_ROOM * (high - low)) / room), ticks = [];
  for (let power = low; power <= high; power += stride) {
    const factors = high - low === 1 && power < high ? [1, 2, 5] : [1];
    ticks.push(...factors.map((factor) => Number(`${factor}e${power}`)));
  }
  return { y: (value) => height - TOP - (room * Math.max(0, Math.log10(value) - low)) / (high - low), ticks };
}
