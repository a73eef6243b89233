// Shows what a run found out about the user's system: its operations, roles and outages over the bands of the faults.
import { html, nothing } from "./vendor/lit-html.js";
import { anomalies } from "./anomalies.js";
import { TimeAxis } from "./axis.js";
import { drawLatencies, icon, latencyRows, noteRows, saveDots } from "./charts.js";
import { Latency, MARKS, pointText } from "./latency.js";
import { folded, packed, prose } from "./parts.js";
import { lanesPicture } from "./picture.js";
import { saveButtons } from "./saving.js";
import { counted, figure, listed, withoutIds } from "./swarm.js";
import { dotsOf, trafficCurves, trafficTable, viewOf } from "./traffic.js";

const OPEN_MAX = 5, LANES_OPEN_MAX = 9, LISTED_MAX = 1000, FAULT_ROWS_MAX = 4, DETAILS_OPEN_MAX = 120;
const HEIGHT = 190, MINOR_HEIGHT = 70;
const ROOM_AFTER_ACTION = 1.15; // so that the last state of each row has room for its name

const seconds = (at) => `${at.toFixed(1).replace("-0.0", "0.0")}\u00a0s`;
const during = (from, until) => `${seconds(from).slice(0, -2)} to ${seconds(until)}`;
const lasting = (length) => `${length.toFixed(length >= 10 ? 0 : 1)}\u00a0s`;

/** Renders items as a list. A long one is folded, and says if it is cut. */
function list(title, items, text = (item) => item, isFolded = items.length > OPEN_MAX) {
  const more = items.length > LISTED_MAX ? html`<li>and ${figure(items.length - LISTED_MAX)} more: --keep and --json have all</li>` : nothing;
  const content = () => html`<ul class="listed">${items.slice(0, LISTED_MAX).map((item, n) => html`<li>${text(item, n)}</li>`)}${more}</ul>`;
  return !items.length ? nothing : isFolded ? folded(title, content) : content();
}

/** Returns when the last operation, fault or change of state has happened. The final reads can go on for much longer. */
function endOfAction({ system, faults, lanes }) {
  const major = system.plots.filter((plot) => !plot.is_minor);
  if (!major.length) return Infinity;
  return [
    major.flatMap((plot) => plot.points.map(([began, latency]) => began + (latency ?? 0))),
    major.flatMap((plot) => (plot.silences ?? []).map(([, until]) => until)),
    faults.map((fault) => fault.until),
    Object.values(lanes).flatMap((changes) => changes.map(([at]) => at)),
  ].flat().reduce((latest, at) => Math.max(latest, at), 0.001);
}

/** Renders the steps of a run without faults, if they are few. They may explain a change in a plot. */
export function stepRow(axis, steps) {
  const bar = ({ began, what }, n) => axis.bar(began, steps[n + 1]?.began ?? axis.end, "step", "", what);
  return steps.length && steps.length <= OPEN_MAX ? axis.row("steps", steps.map(bar)) : nothing;
}

export class SystemView {
  constructor(page) {
    const { about } = page, { system, result, lanes, faults, traffic } = about.run;
    let begin = 0, end = Math.max(result.lasted_s, 0.001);
    for (const { points } of system.plots) for (const [at] of points) [begin, end] = [Math.min(begin, at), Math.max(end, at)];
    const wholeRun = new TimeAxis(begin, end, faults);
    const action = new TimeAxis(begin, Math.min(end, ROOM_AFTER_ACTION * endOfAction(about.run)), faults);
    const plots = system.plots.map((plot) => {
      const [axis, height] = plot.is_minor ? [wholeRun, MINOR_HEIGHT] : [action, HEIGHT];
      const dots = dotsOf(plot);
      return { ...plot, ...dots, axis, latency: new Latency(dots.points, axis.part, height) };
    });
    Object.assign(this, { about, system, result, lanes, end, axis: action, plots });
    this.content = html`<section class="box system" aria-label="Your system">
      ${page.about.run.about ? html`<p class="about">${prose(page.about.run.about)}</p>` : nothing}
      ${list(counted(system.notes.length, "note"), system.notes, prose)} ${traffic.map((one) => trafficTable(about, action, one))}
      ${anomalies(system.anomalies)} ${this.#faults()} ${plots.filter((plot) => !plot.is_minor).map((plot) => this.#plot(plot))}
      ${traffic.map((one, n) => (n < OPEN_MAX ? this.#curves(one) : folded(`${one.name} over time`, () => this.#curves(one))))} ${this.#states()}
      ${plots.filter((plot) => plot.is_minor).map((plot) => this.#plot(plot))}
      ${list(`${counted(system.run_notes.length, "note")} about this run`, system.run_notes, prose)}</section>`;
  }

  #faults() {
    const { faults } = this.about.run;
    if (!faults.length) return html`<h2>Faults</h2><p class="soft">No fault was done.</p>`;
    const row = (bars) => html`<span></span><div class="track">${bars.map((fault) => this.axis.bar(fault.from, fault.until, "fault", fault.number, fault.text))}</div>`;
    return html`<h2>Faults</h2>
      ${list(counted(faults.length, "fault"), faults, (fault) => html`<b class="number">${fault.number}</b> ${during(fault.from, fault.until)}: ${fault.text}${fault.notes.map((note) => prose(`; ${note}`))}
        ${list("What it did", fault.details, prose, fault.details.join().length > DETAILS_OPEN_MAX)}`)}
      ${faults.length > LISTED_MAX ? html`<p>Only the first ${figure(LISTED_MAX)} are drawn.</p>` : nothing}
      <div class="chart">${packed(faults.slice(0, LISTED_MAX), FAULT_ROWS_MAX).map(row)}</div>`;
  }

  #curves(traffic) {
    return html`<div class="plot" role="group" aria-label="${traffic.name} over time"><h2>${traffic.name} <span class="soft">over time</span></h2>
      <div class="chart">${trafficCurves(this.about, this.axis, traffic)}${this.axis.ticks()}</div></div>`;
  }

  #plot({ title, noun, points, counts, reasons, notes, silences, axis, latency, is_minor: isMinor }) {
    const { groups, hidden } = latency, marks = [...groups.keys()], of = (mark) => groups.get(mark) ?? [], all = (...some) => some.reduce((sum, mark) => sum + (counts[mark] ?? 0), 0);
    const good = noun === "write" ? "confirmed" : "succeeded", hasAlarm = marks.some((mark) => MARKS[mark].isAlarm);
    const words = (mark) => (mark === "wrong" && this.system.anomalies.length ? "in the examples above" : MARKS[mark].words);
    const count = (mark) => (mark === "ok" ? `${figure(all("ok", "lost", "wrong"))} ${good}`
      : `${figure(all(mark))} ${["lost", "wrong"].includes(mark) ? (groups.has("ok") ? "of them " : `${good}, but `) : ""}${words(mark)}`);
    const order = ["ok", "lost", "wrong", "failed", "unknown", "doubled"].filter((mark) => groups.has(mark));
    const toggle = (mark) => ({ target }) => {
      hidden[target.checked ? "delete" : "add"](mark);
      drawLatencies();
    };
    const gap = ([from, until, isSlow]) => `${isSlow ? "a slow answer took" : `no ${noun} succeeded for`} ${lasting(until - from)}`;
    const slow = (silences ?? []).filter((silence) => silence[2]), outages = (silences ?? []).filter((silence) => !silence[2]);
    return html`<div class="plot ${hasAlarm ? "has-alarm" : ""}" role="group" aria-label=${title}><div class="controls"><h2>${isMinor ? title.replace("Reads", "First and final reads") : title} <span class="soft">latency, log scale</span></h2>
        ${order.map((mark) => html`<label class=${MARKS[mark].isAlarm || (mark === "failed" && !hasAlarm) ? "alarm" : ""}><input type="checkbox" checked @change=${toggle(mark)}>${icon(mark)} ${count(mark)}</label>`)}
        ${saveDots(viewOf(this.about, axis, title, notes), points, latency)}</div>
      <div class="chart">${noteRows(notes)}
        ${latencyRows(latency, axis, `The latency of ${counted(all("ok", "lost", "wrong", "failed", "unknown"), noun)} over time, on a log scale: ${order.map(count).join(", ")}`)}
        ${isMinor || axis.faults.length ? nothing : stepRow(axis, this.result.steps)}
        ${outages.length ? axis.row(`no ${noun}`, outages.map((outage) => axis.bar(outage[0], outage[1], "no", "∅", gap(outage)))) : nothing}
        ${slow.length ? axis.row("slow", slow.map((silence) => axis.bar(silence[0], silence[1], "unseen", "…", gap(silence)))) : nothing}
        ${axis.ticks()}</div>
      <div class="below">${list(`${counted(outages.length, "time")} without a successful ${noun}`, outages, (outage) => html`<b class="bad">∅</b> ${during(...outage)}: ${gap(outage)}`, outages.length > 2)}
        ${list(counted(slow.length, "slow answer"), slow, (silence) => `${during(...silence)}: ${gap(silence)}`, true)}
        ${list(counted(all("lost"), "lost write"), of("lost"), (point) => pointText(point), true)}
        ${list(`${counted(all("wrong"), noun)} ${words("wrong")}`, of("wrong"), (point) => pointText(point))}
        ${list(counted(all("doubled"), "doubled write"), of("doubled"), (point) => pointText(point))}
        ${list(`Why ${counted(all("failed", "unknown"), noun)} did not succeed`, reasons, ([mark, said, times]) => `${figure(times)} × ${MARKS[mark].words}${said && `: ${said}`}`, true)}</div></div>`;
  }

  #states() {
    const { rivals } = this.result, steady = this.result.services.filter((service) => !service.outages.length), quiet = new Set(steady.map((service) => `${service.name} on ${service.node}`));
    const lanes = Object.entries(this.lanes).filter(([name]) => !quiet.has(name)).sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
    const spans = (changes) => changes.map(([from, ok, text], n) => ({ from, until: changes[n + 1]?.[0] ?? this.end, ok, text: withoutIds(text) }));
    const lookOf = ({ ok, text }) => (ok === null ? "unseen" : !ok ? "no" : this.system.leaders.includes(text.toLowerCase()) ? "leads" : "follows");
    const state = (span) => this.axis.bar(span.from, span.until, lookOf(span), { unseen: "…", no: "✕", leads: "★" }[lookOf(span)], span.text);
    const rivalry = (name) => rivals.filter((overlap) => overlap.containers.some((container) => name === `${overlap.watch} in ${container}`))
      .map((overlap) => html`<i class="rival" style=${this.axis.place(overlap.began, overlap.ended)}></i>`);
    const chart = (some, more) => html`<div class="chart">${some.map(([name, changes]) => this.axis.row(name, [spans(changes).map(state), rivalry(name)]))}${more}${this.axis.ticks()}</div>`;
    const both = (overlap) => `${listed(overlap.containers)} both had ${overlap.watch}=${overlap.value}`;
    const leaders = rivals.length ? this.axis.row("two leaders", rivals.map((overlap) => this.axis.bar(overlap.began, overlap.ended, "no", "★★", listed(overlap.containers)))) : nothing;
    const changes = lanes.flatMap(([name, its]) => spans(its).map((span) => `${name}, ${during(span.from, span.until)}: ${span.text}`)), rest = lanes.slice(LANES_OPEN_MAX);
    if (!lanes.length && !quiet.size) return nothing;
    const title = "Roles and states", { axis, notes, timing } = viewOf(this.about, this.axis, title);
    const bars = lanes.map(([name, its]) => [name, spans(its).map((span) => ({ ...span, look: lookOf(span) }))]);
    if (rivals.length) bars.push(["two leaders", rivals.map((overlap) => ({ from: overlap.began, until: overlap.ended, ok: false, look: "no", text: listed(overlap.containers) }))]);
    const rows = () => bars.flatMap(([source, some]) => some.map(({ from, until, ok, text }) => ({ source, from_s: from, until_s: until, state: text, ok, timing })));
    return html`<div class="plot" role="group" aria-label=${title}><div class="controls"><h2>${title}</h2>
      ${lanes.length ? saveButtons(title, rows, () => lanesPicture({ title, axis, notes, lanes: bars })) : nothing}</div>
      ${lanes.length ? chart(lanes.slice(0, LANES_OPEN_MAX), leaders) : nothing}
      ${rest.length ? folded(counted(rest.length, "more row"), () => chart(rest, nothing)) : nothing}
      <div class="below">${list(`${counted(rivals.length, "time")} with two leaders`, rivals, (overlap) => html`<b class="bad">★★</b> ${during(overlap.began, overlap.ended)}: ${both(overlap)}`)}
        ${list("The rows as text", changes, undefined, true)}
        ${list(`${counted(quiet.size, "container")} ran all the time`, [...quiet], undefined, true)}</div></div>`;
  }
}
