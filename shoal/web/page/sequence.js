// Draws what a command or a failover has caused in the control plane (../traces.py), as a sequence diagram.
import { html, nothing } from "./vendor/lit-html.js";
import { action, choice, prose } from "./parts.js";

const ARROW_GAP_PX = 7, FAN_PX = 21; // between two arrows of one line, and at most between its first and its last
const WAITS_SHOWN = 3;

/** Renders one arrow for each pair of parties, the shortest first, and a dot on the lane of each sender. */
function arrows({ sources, targets, is_unanswered: isUnanswered }, lanes) {
  const pairs = sources.flatMap((source) => targets.map((target) => [lanes.indexOf(source), lanes.indexOf(target)]));
  pairs.sort(([a, b], [c, d]) => Math.abs(a - b) - Math.abs(c - d));
  const gaps = Math.max(0, pairs.length - 1), gap = Math.min(ARROW_GAP_PX, FAN_PX / Math.max(1, gaps));
  const arrow = ([from, to], place) =>
    html`<i class="way ${to < from ? "left" : ""} ${isUnanswered ? "missed" : ""}" style="--from: ${Math.min(from, to)}; --to: ${Math.max(from, to)}; --down: ${place * gap}px"></i>
      <i class="dot" style="--from: ${from}; --down: ${place * gap}px"></i>`;
  const label = [sources, targets].filter((names) => names.length).map((names) => names.join(", ")).join(" to ");
  return html`<span class="fan" role="img" aria-label=${label} style="--spread: ${gaps * gap}px">
    ${pairs.length ? pairs.map(arrow) : sources.map((source) => html`<i class="dot alone" style="--from: ${lanes.indexOf(source)}"></i>`)}</span>`;
}

function row(line, lanes, digits) {
  const look = (detail) => (detail.startsWith("+ ") ? "good" : detail.startsWith("- ") ? "bad" : "");
  return html`<tr class="of-${line.kind}"><th scope="row">${line.at_s.toFixed(digits)}</th><td class="lanes">${arrows(line, lanes)}</td>
    <td>${line.targets.length || line.kind === "lease" ? "" : `${line.sources.join(", ")}: `}${line.text}${line.details.map((detail) => html`<span class="detail ${look(detail)}">${detail}</span>`)}</td></tr>`;
}

/** Returns the stories at the page's moment as [key, story], the newest first. */
export function storiesOf(page) {
  return [...page.journal.at("trace", page.moment)].sort(([a], [b]) => b.localeCompare(a));
}

export function sequence(page) {
  const stories = storiesOf(page);
  if (!stories.length) return nothing;
  // A new story replaces the one that the user has chosen.
  const [[newest]] = stories, chosen = page.story?.newest === newest ? page.story.key : newest;
  const [key, { lanes, lines, notes, waits, left_out: leftOut }] = stories.find(([key]) => key === chosen) ?? stories[0];
  const titles = stories.map(([key, story]) => [key, `${story.title}, at ${page.clock(story.at)}`]);
  const isVirtual = page.about.origin !== null, digits = lines.at(-1).at_s < 10 ? 4 : 3;
  return html`<section id="sequence" class="box diagram sequence" aria-label="Control plane" style="--lanes: ${lanes.length}">
    <div class="controls"><h2>Control plane</h2>${choice("What followed from", titles, key, (key) => page.change({ story: { key, newest } }))}</div>
    <div class="steps" tabindex="0"><table>
      <thead><tr><th scope="col">seconds</th><th scope="col" class="lanes">${lanes.map((name) => html`<span title=${name}>${lanes.length > 8 ? name.replace("node-", "") : name}</span>`)}</th>
        <th scope="col">what happens</th></tr></thead>
      <tbody>${lines.map((line) => row(line, lanes, digits))}</tbody></table></div>
    ${waits.length ? html`<p class="warning">Not over yet: ${waits.slice(0, WAITS_SHOWN).join("; ")}.</p>${isVirtual ? action(page, "Go on", "wait 30s") : nothing}` : nothing}
    ${notes.map((note) => html`<p>${prose(note)}</p>`)}<p class="soft">Left out: ${leftOut.join("; ")}.</p></section>`;
}
