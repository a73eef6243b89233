// The time axis that all plots share, with the bands of the faults, and the tip that shows a value.
import { html } from "./vendor/lit-html.js";
import { wholeBar } from "./parts.js";
import { TimeScale } from "./scale.js";

const BANDS_MAX = 1000;

/** Places bars and the bands of the faults on a span of time. */
export class TimeAxis extends TimeScale {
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
    return html`<span></span><div class="axis soft" aria-hidden="true">${this.marks.map(({ part, text, isOdd }) =>
      html`<span class=${isOdd ? "odd" : ""} style="left: ${100 * part}%">${text}</span>`)}</div>`;
  }
}

/** Shows a text beside the pointer, in the element after the event's target. "" hides it. */
export function showTip({ target, offsetX, offsetY }, text) {
  const tip = Object.assign(target.nextElementSibling, { hidden: !text, textContent: text });
  tip.style.cssText = `top: ${offsetY + 14}px; ${offsetX < target.clientWidth / 2 ? "left" : "right"}: ${Math.min(offsetX, target.clientWidth - offsetX)}px`;
}
