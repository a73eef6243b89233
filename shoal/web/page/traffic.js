// Shows the error rate and the latency of each traffic, before, during and after each fault.
import { html, nothing } from "./vendor/lit-html.js";
import { folded } from "./parts.js";

const ROWS_OPEN_MAX = 10; // the whole run, and three faults

function figures(heads, rows) {
  const row = ([fault, phase, cells, hasErrors]) => html`<tr>${fault ? html`<th scope="rowgroup" rowspan="3">${fault}</th>` : phase === "in all" ? html`<td></td>` : nothing}
    <th scope="row">${phase}</th>${cells.map((cell, column) => html`<td class=${hasErrors && heads[column] === "errors" ? "alarm" : ""}>${cell}</td>`)}</tr>`;
  return html`<div class="figures" tabindex="0"><table><thead><tr>${["fault", "phase", ...heads].map((head) => html`<th scope="col">${head}</th>`)}</tr></thead>
    <tbody>${rows.map(row)}</tbody></table></div>`;
}

/** Renders a table for each traffic, as ../../report/traffic_table.py lays it out. */
export function trafficTables(all) {
  return all.map(({ name, missed_rate: missedRate, heads, rows, is_cut: isCut }) => html`<h2>${name}</h2>${missedRate ? html`<p>${missedRate}</p>` : nothing}${figures(heads, rows.slice(0, ROWS_OPEN_MAX))}
    ${rows.length > ROWS_OPEN_MAX ? folded(isCut ? "Some of the later faults: --json has all" : "The later faults", () => figures(heads, rows.slice(ROWS_OPEN_MAX))) : nothing}`);
}
