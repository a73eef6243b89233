// Renders the rows of a chart and the tables of figures, each with the buttons that save it.
import { html, nothing, svg } from "./vendor/lit-html.js";
import { showTip } from "./axis.js";
import { dotRows, dotsPicture } from "./dots.js";
import { MARKS, STRIP, pointText } from "./latency.js";
import { saveButtons } from "./saving.js";
import { counted } from "./swarm.js";

const WIDTH = 1000, ROWS_OPEN_MAX = 60;

export function icon(mark) {
  const { path, color, isFilled, lineWidth = 1.3 } = MARKS[mark];
  return html`<svg class="mark" viewBox="-7 -7 14 14" aria-hidden="true" style="${isFilled ? "fill" : "stroke"}: var(${color}); stroke-width: ${lineWidth}"><path d=${path}></path></svg>`;
}

export function heading(title, ...more) {
  return html`<span></span><div class="controls"><h3>${title}</h3>${more}</div>`;
}

export function noteRows(notes) {
  return notes.map((note) => html`<span></span><p class="soft">${note}</p>`);
}

const strokeOf = ({ color, dashes }) => `stroke: var(${color}); stroke-dasharray: ${dashes ?? "none"}`;

/** Renders a plot of curves.js: its heading, its scale and its lines. */
export function curveRows(curves) {
  const { name, title, lines, height, isEmpty, view: { axis } } = curves, { ticks, paths } = curves.layout(WIDTH, height);
  const point = (event) => showTip(event, curves.describe(axis.timeAt(event.offsetX / event.target.clientWidth)));
  const key = (line) => html`<span class="key"><svg aria-hidden="true"><path d="M0 2h22" style=${strokeOf(line)}></path></svg>${line.label}</span>`;
  return html`${heading(html`${name} <span class="soft">${curves.hint}</span>`, lines.length > 1 ? lines.map(key) : nothing, isEmpty ? nothing : saveButtons(title, () => curves.rows(), () => curves.picture()))}
    <div class="scale soft" aria-hidden="true">${ticks.map(([y, label]) => html`<span style="top: ${y}px">${label}</span>`)}</div>
    <div class="area">${axis.bands()}<svg class="lines" viewBox="0 0 ${WIDTH} ${height}" preserveAspectRatio="none" style="height: ${height}px" role="img"
      aria-label="${name} over time: ${isEmpty ? "not measured" : `at most ${curves.format(curves.most)}`}" @pointermove=${point} @pointerdown=${point} @pointerleave=${(event) => showTip(event, "")}>
      <path class="grid" d=${ticks.map(([y]) => `M0 ${y.toFixed(1)}H${WIDTH}`).join("")}></path>
      ${lines.map((line, n) => svg`<path style=${strokeOf(line)} d=${paths[n]}></path>`)}</svg><p class="tip" hidden></p></div>`;
}

/** Renders the scale and the canvas of a plot of latency.js. */
export function latencyRows(latency, axis, label) {
  const { groups, height } = latency, marks = [...groups.keys()];
  const point = (event) => {
    const found = latency.pointAt(event.offsetX, event.offsetY, event.target.clientWidth);
    showTip(event, found ? pointText(found, axis.clock?.(found[0])) : "");
  };
  return html`<div class="scale soft" aria-hidden="true">${latency.ticks.map(([y, text]) => html`<span style="top: ${y}px">${text}</span>`)}
      ${marks.map((mark, n) => html`<span style="top: ${height + STRIP * (n + 0.5) + 2}px">${mark === "wrong" ? "conflict" : mark}</span>`)}</div>
    <div class="area">${axis.bands()}<canvas role="img" aria-label=${label} style="height: ${height + STRIP * marks.length + 3}px" .latency=${latency}
      @pointermove=${point} @pointerdown=${point} @pointerleave=${(event) => event.pointerType === "mouse" && showTip(event, "")}></canvas><p class="tip" hidden></p></div>`;
}

export function saveDots(view, points, latency) {
  return saveButtons(`Latency of ${view.source}`, () => dotRows(view, points), () => dotsPicture(view, points, latency.hidden));
}

/** Draws the canvases whose points, size, colours or outcomes have changed. */
export function drawLatencies() {
  for (const canvas of document.querySelectorAll(".area canvas")) canvas.latency.draw(canvas);
}

/** Renders a sheet of sheets.js. A long one scrolls. */
export function sheetTable({ title, heads, rows }, label = title) {
  const row = ({ cells: [first, second, ...numbers], isFaulty }) => html`<tr class=${isFaulty ? "faulty" : ""}><th scope="row">${first}</th><td class="words">${second}</td>
    ${numbers.map((cell, n) => html`<td class=${heads[n + 2].startsWith("Failed") && parseFloat(cell) > 0 ? "alarm" : ""}>${cell}</td>`)}</tr>`;
  return html`<div class="controls sheet-head"><h2>${title}</h2>${rows.length > ROWS_OPEN_MAX ? html`<span class="soft">${counted(rows.length, "row")}</span>` : nothing}
      ${saveButtons(title, () => rows.map((one) => one.record))}</div>
    <div class="figures sheet ${rows.length > ROWS_OPEN_MAX ? "long" : ""}" tabindex="0"><table aria-label=${label}>
      <thead><tr>${heads.map((head) => html`<th scope="col">${head}</th>`)}</tr></thead><tbody>${rows.map(row)}</tbody></table></div>`;
}
