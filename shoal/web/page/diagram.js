// Draws the message diagram of a Maelstrom run (shoal/course/maelstrom/diagram.py): first its excerpt, on request all lines.
import { html, nothing } from "./vendor/lit-html.js";

const FEW_LANES = 14; // so many fit without scrolling sideways
const ARROW_GAP_PX = 7, FAN_PX = 18; // between two arrows of one message, and at most between its first and its last

const targetsOf = (line) => (line.target ? [[line.target, line.arrived], ...line.others] : []);

function kindOf({ source, target }) {
  return !source ? "change" : !target ? "log" : [source, target].includes("clients") ? "request" : "between";
}

// Each target has its own arrow from the sender, one below the other: arrows on one line would look like a relay.
// A message to the sender itself has only the dot.
function arrows(line, lanes) {
  const from = lanes.indexOf(line.source), targets = targetsOf(line).map(([name, arrived]) => ({ to: lanes.indexOf(name), arrived }));
  const sides = [targets.filter(({ to }) => to < from).sort((first, second) => second.to - first.to), targets.filter(({ to }) => to > from).sort((first, second) => first.to - second.to)];
  const gaps = Math.max(1, ...sides.map((side) => side.length)) - 1, gap = Math.min(ARROW_GAP_PX, FAN_PX / Math.max(1, gaps));
  const arrow = ({ to, arrived }, place) =>
    html`<i class="way ${to < from ? "left" : ""} ${arrived ? "" : "missed"}" style="--from: ${Math.min(from, to)}; --to: ${Math.max(from, to)}; --down: ${place * gap}px"></i>`;
  const label = line.target ? `${line.source} to ${targetsOf(line).map(([name]) => name).join(", ")}` : line.source;
  return html`<span class="fan" role="img" aria-label=${label} style="--spread: ${gaps * gap}px">${sides.map((side) => side.map(arrow))}<i class="dot" style="--from: ${from}"></i></span>`;
}

function row(line, lanes, isAfterGap) {
  const kind = kindOf(line);
  const text = kind === "change" ? html`<span>${line.text}</span>` : html`<code class="name" tabindex="-1" title=${line.text}>${line.text}</code>`;
  return html`<tr class="${kind} ${line.is_marked ? "marked" : ""} ${isAfterGap ? "after-gap" : ""}"><th scope="row">${line.at.toFixed(4)}</th>
    <td class="lanes">${line.source ? arrows(line, lanes) : nothing}</td>
    <td><div class="said">${line.is_marked ? html`<b class="bad">!</b>` : nothing}${kind === "log" ? html`<b>${line.source} logs:</b>` : nothing}${text}${line.remark ? html`<b>(${line.remark})</b>` : nothing}</div></td></tr>`;
}

function drawn({ lanes: all, lines: every }, isWhole) {
  const lines = every.filter((line) => isWhole || line.is_shown);
  const used = new Set(lines.flatMap((line) => [line.source, ...targetsOf(line).map(([name]) => name)])), lanes = all.filter((name) => used.has(name));
  const isAfterGap = (line) => !isWhole && every[every.indexOf(line) - 1]?.is_shown === false;
  return { isWhole, lanes, rows: lines.map((line) => row(line, lanes, isAfterGap(line))) };
}

let last; // the rows do not depend on the playback time, so they are made only once

export function diagram(page) {
  const { lines, count, notes } = page.about.run.diagram, { isWhole } = page;
  const { lanes, rows } = (last = last?.isWhole === isWhole ? last : drawn(page.about.run.diagram, isWhole));
  const toggle = () => {
    page.change({ isWhole: !isWhole });
    [...document.querySelectorAll(".diagram .marked")].at(-1)?.scrollIntoView({ block: "center" });
  };
  const more = isWhole ? "Show the excerpt" : lines.length < count ? `Show the nearest ${lines.length}` : "Show all";
  return html`<section class="box diagram ${lanes.length <= FEW_LANES ? "few" : ""}" aria-label="Messages" style="--lanes: ${Math.max(1, lanes.length)}"><div class="scrolls" tabindex="0"><table>
    <thead><tr><th scope="col">seconds</th><th scope="col" class="lanes">${lanes.map((name) => html`<span class="name" title=${name}>${name}</span>`)}</th>
      <th scope="col">${rows.length} of ${count} lines ${lines.every((line) => line.is_shown) ? nothing : html`<button class="quiet" @click=${toggle}>${more}</button>`}
        <span class="soft">${lines.some((line) => line.is_marked) ? "The verdict is about those with “!”. " : ""}Click on a line that is cut.</span></th></tr></thead>
    <tbody>${rows}</tbody></table></div>${notes.map((note) => html`<p class="soft">${note}</p>`)}</section>`;
}
