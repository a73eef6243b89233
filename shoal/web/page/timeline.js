// Draws the player's controls and the timeline: faults as bars, events as ticks, drops as a graph.
import { html, nothing } from "./vendor/lit-html.js";
import { repeat } from "./vendor/repeat.js";
import { eventsOf, faultBars } from "./events.js";
import { action, choice, folded, packed, wholeBar } from "./parts.js";
import { counted, isLoss } from "./swarm.js";

const COLUMNS = 200, ROWS_MAX = 4, BARS_MAX = 200;
const SPEEDS = [4, 1, 0.25, 0.1, 0.01].map((speed) => [speed, `${speed} ×`]);

export function timeline(page) {
  const { journal, moment, begin, about } = page, length = journal.now - begin || 1;
  const part = (at) => Math.min(1, Math.max(0, (at - begin) / length));
  const column = (at) => Math.min(COLUMNS - 1, Math.floor(COLUMNS * part(at)));
  const bar = ({ from, until, sign = "", text, look }) => {
    const style = `left: ${100 * part(from)}%; width: ${100 * (part(until) - part(from))}%`;
    return wholeBar(look, style, sign, text);
  };
  const row = (name, content) => html`<span class="soft" title=${name}>${name}</span><div class="track">${content}</div>`;
  const graph = (look, path) => html`<svg class=${look} viewBox="0 0 ${COLUMNS} 10" preserveAspectRatio="none" aria-hidden="true"><path d=${path}></path></svg>`;
  const lost = new Array(COLUMNS).fill(0);
  for (const { at, value } of journal.between("drops", begin, Infinity)) lost[column(at)] += isLoss(value) ? value.count : 0;
  const most = Math.max(...lost), ticks = new Set(eventsOf(journal).filter((event) => event.at > begin).map((event) => column(event.at)));
  const answers = ([name, changes]) => [name, changes.map(([at, ok, text], n) =>
    ({ from: about.origin + at, until: about.origin + (changes[n + 1]?.[0] ?? Infinity), sign: ok ? "✓" : "✕", text, look: ok ? "yes" : "no" }))];
  const lanes = about.run?.system ? [] : Object.entries(about.run?.lanes ?? {}); // else system.js has them
  const faults = faultBars(journal), rows = [...packed(faults.slice(-BARS_MAX), ROWS_MAX).map((bars, n) => [n ? "" : "Faults", bars]), ...lanes.map(answers)];
  const asText = () => html`<ul class="listed">${rows.flatMap(([name, bars]) => bars.map((span) =>
    html`<li>${name || "Faults"}, ${page.clock(Math.max(begin, span.from))} to ${page.clock(Math.min(journal.now, span.until))}: ${span.text}</li>`))}</ul>`;
  return html`<section class="box" aria-label="Time">
    <div class="controls">
      <button @click=${() => page.toEvent(-1)}>Previous event</button>
      <button class="play" @click=${() => page.playOrPause()}>${page.mode === "paused" ? "Play" : "Pause"}</button>
      <button @click=${() => page.toEvent(1)}>Next event</button>
      ${choice("Speed", SPEEDS, page.speed, (speed) => page.change({ speed, mode: page.mode === "live" && speed < 1 ? "playing" : page.mode }))}
      ${about.run ? nothing : html`<button aria-pressed=${page.mode === "live"} @click=${() => page.goLive()}>Live</button>`}
      <b class="clock">${page.clock(moment)}</b>
    </div>
    ${about.origin === 0 && page.canAct ? html`<div class="controls">Simulated time stands still between commands. ${action(page, "Wait", "wait 5s")}</div>` : nothing}
    <div class="tracks"><div class="cursor"><div style="left: ${100 * part(moment)}%"></div></div>
      <label class="soft" for="moment">Moment</label>
      <input id="moment" type="range" min="0" max="1000" .value=${String(1000 * (page.mode === "live" ? 1 : part(moment)))} aria-valuetext=${page.mode === "live" ? "live" : page.clock(moment)}
        @input=${({ target }) => page.goTo(begin + (length * target.value) / 1000)}>
      ${rows.map(([name, bars]) => row(name, bars.map(bar)))}
      ${row("Events", graph("ticks", [...ticks].map((x) => `M${x} 1h0.5v8h-0.5z`).join("")))}
      ${row("Drops", graph("lost", lost.map((count, x) => (count ? `M${x} 10v-${1 + (9 * count) / most}h1V10z` : "")).join("")))}
      ${page.span.some(Number.isFinite) ? row("Span", bar({ from: page.span[0], until: page.span[1], text: "selected", look: "unseen" })) : nothing}
    </div>
    ${faults.length > BARS_MAX ? html`<p class="soft">This timeline leaves out the first ${counted(faults.length - BARS_MAX, "fault")}.</p>` : nothing}
    ${about.run ? repeat([about], (key) => key, () => folded("The bars as text", asText)) : nothing}
  </section>`;
}
