// Lists the connections of ../connections.py, and steps through the first packet and the answer of one.
import { html, nothing } from "./vendor/lit-html.js";
import { byName } from "./parts.js";
import { WORDS, groupedBy, withoutIds } from "./swarm.js";

const ROWS_MAX = 30;
const COLUMNS = ["Tunnel", "From MAC", "To MAC", "From", "To", "TTL"];

function nameOf({ caller, callee, what, has_direction }) {
  return withoutIds(`${caller} ${has_direction ? "→" : "↔"} ${callee}, ${what}`);
}

function fateOf({ fate, lost, gaps }) {
  return `${fate.startsWith("answered") ? "✓" : fate === "no answer seen" ? "?" : "✕"} ${fate}${lost && `: ${WORDS[lost] ?? lost}`}${gaps.length ? " (incomplete)" : ""}`;
}

function lookOf({ fate }) {
  return fate.startsWith("answered") ? "good" : fate === "no answer seen" ? "warning" : "bad";
}

function matches(connection, filter) {
  const text = [nameOf(connection), fateOf(connection), ...connection.steps.flatMap((step) => [step.node, step.network, ...step.after.slice(3, 5)])].join(" ").toLowerCase();
  return filter.toLowerCase().split(/\s+/).every((word) => text.includes(word));
}

/** Renders the list. Connections with the same ends and fate share a row, which opens the latest. */
export function connections(page) {
  const records = page.journal.between("connection", -Infinity, page.about.run ? Infinity : page.moment);
  const all = [...new Map(records.map((record) => [record.value.id, record])).values()]; // a late answer replaces the drop
  if (!all.length) return nothing;
  const groups = groupedBy(page.filter ? all.filter(({ value }) => matches(value, page.filter)) : all, ({ value }) => `${nameOf(value)} ${fateOf(value)}`);
  const rows = [...groups].reverse().map(([name, alike]) => ({ name, alike, latest: alike.at(-1) }));
  const row = ({ alike, latest }) => html`<li><button class="row" aria-pressed=${alike.includes(page.selection.connection)} @click=${() => page.showConnection(latest)}>
    <span class="name">${nameOf(latest.value)} <span class=${lookOf(latest.value)}>${fateOf(latest.value)}</span></span> <span class="soft">${page.clock(latest.at)}</span></button></li>`;
  return html`<section class="box connections" aria-label="Connections"><div class="controls"><h2>Connections</h2>
      <input type="search" aria-label="Filter" placeholder="name, port, outcome" .value=${page.filter} @input=${({ target }) => page.change({ filter: target.value })}></div>
    <ul>${byName(rows.slice(0, ROWS_MAX), row)}</ul>
    ${rows.length > ROWS_MAX ? html`<p class="soft">The filter finds the other ${rows.length - ROWS_MAX}.</p>` : rows.length ? nothing : html`<p class="soft">None matches the filter.</p>`}</section>`;
}

/** Returns the selected packet's steps up to the selected one; none if no connection is selected. */
export function stepsSoFar({ connection, step }) {
  const steps = connection?.value.steps.slice(0, step + 1) ?? [];
  return steps.filter(({ part }) => part === steps.at(-1).part);
}

function headers({ before, after }) {
  const shown = [...COLUMNS.keys()].filter((n) => after[n] || before?.[n]);
  const cell = (values, n) => (before && before[n] !== after[n] ? html`<mark>${values[n] || "none"}</mark>` : values[n]);
  const row = (title, values) => html`<tr><th scope="row">${title}</th>${shown.map((n) => html`<td class=${n ? "" : "tunnel"}>${cell(values, n)}</td>`)}</tr>`;
  return html`<div class="headers" tabindex="0"><table><thead><tr><td></td>${shown.map((n) => html`<th scope="col">${COLUMNS[n]}</th>`)}</tr></thead>
    <tbody>${before ? [row("before", before), row("after", after)] : row("as sent", after)}</tbody></table></div>`;
}

/** Renders the selected step of the selected connection. */
export function stepper(page) {
  const { connection, step: number } = page.selection;
  if (!connection) return nothing;
  const { value } = connection, step = value.steps[number];
  const onKey = ({ key }) => ["ArrowLeft", "ArrowRight"].includes(key) && page.stepBy(key === "ArrowLeft" ? -1 : 1);
  return html`<section class="box stepper" id="stepper" tabindex="-1" aria-label="Path" @keydown=${onKey}>
    <div class="controls"><button aria-disabled=${number === 0} @click=${() => page.stepBy(-1)}>Previous step</button>
      <button aria-disabled=${number === value.steps.length - 1} @click=${() => page.stepBy(1)}>Next step</button>
      <h2>${nameOf(value)} <span class=${lookOf(value)}>${fateOf(value)}</span></h2>
      <button class="clock" @click=${() => page.closeConnection()}>Close</button></div>
    <p aria-live="polite"><b>${number + 1} of ${value.steps.length}. ${step.part}, on ${step.node}: ${withoutIds(step.text)}.</b> <span class="soft">${step.packet}</span><br>
      ${step.lost ? html`<span class="bad">✕ Dropped: ${step.reason}</span>` : step.reason || "\u00a0"}</p>
    ${headers(step)} ${value.gaps.map((gap) => html`<p class="warning">⚠ Incomplete: ${withoutIds(gap)}.</p>`)}</section>`;
}
