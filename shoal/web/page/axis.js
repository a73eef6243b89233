// The time axis that all plots share, with the bands of the faults, and the tip that shows a value.
import { html } from "./vendor/lit-html.js";
import { wholeBar } from "./parts.js";

const BANDS_MAX = 1000;
const CLOCK_STEPS = [5, 10, 15, 30, 60, 120, 300]; // in seconds, for an axis with the time of day

/** Places bars and the bands of the faults on a span of time. With `clock`, the ticks show the time of day. */
export class TimeAxis {
  constructor(begin, end, faults, clock = null) {
    const margin = (end - begin) / 100, part = (at) => (Math.min(end, Math.max(begin, at)) - begin + margin) / (end - begin + 2 * margin);
    Object.assign(this, { begin, end, faults, clock, margin, part });
  }

  /** Returns the time at a part of the width, from 0 to 1. */
  timeAt(part) {
    return this.begin - this.margin + part * (this.end - this.begin + 2 * this.margin);
  }

  place(from, until) {
    return `left: ${100 * this.part(from)}%; width: ${100 * (this.part(until) - this.part(from))}%`;
  }

  bar(from, until, look, sign, text) {
    return wholeBar(look, this.place(from, until), sign, text);
  }

  bands() {
    return this.faults.slice(0, BANDS_MAX).map(({ from, until }) => html`<i class="band" style=${this.place(from, until)}></i>`);
  }

  row(name, bars) {
    return html`<span class="soft">${name}</span><div class="track">${this.bands()}${bars}</div>`;
  }

  ticks() {
    const rough = (this.end - this.begin) / 9, power = 10 ** Math.floor(Math.log10(rough)), ticks = [];
    const step = (this.clock && CLOCK_STEPS.find((seconds) => seconds >= 1.3 * rough)) || power * [1, 2, 5, 10].find((factor) => factor * power >= rough);
    for (let n = Math.ceil(this.begin / step); this.part(n * step) < 0.97; n += 1) ticks.push(n);
    return html`<span></span><div class="axis soft" aria-hidden="true">${ticks.map((n) =>
      html`<span class=${n % 2 ? "odd" : ""} style="left: ${100 * this.part(n * step)}%">${this.clock?.(n * step) ?? `${Number((n * step).toPrecision(6))} s`}</span>`)}</div>`;
  }
}

/** Shows a text beside the pointer, in the element after the event's target. "" hides it. */
export function showTip({ target, offsetX, offsetY }, text) {
  const tip = Object.assign(target.nextElementSibling, { hidden: !text, textContent: text });
  tip.style.cssText = `top: ${offsetY + 14}px; ${offsetX < target.clientWidth / 2 ? "left" : "right"}: ${Math.min(offsetX, target.clientWidth - offsetX)}px`;
}
