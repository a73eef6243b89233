// Plots the throughput, the drops and the durations of calls of one link, port or pair, over the bands of the faults.
import { html, nothing, svg } from "./vendor/lit-html.js";
import { TimeAxis, showTip } from "./axis.js";
import { Latency, MARKS, duration, medianOf } from "./latency.js";
import { choice, packed } from "./parts.js";
import { bitRate, callsOf, periodOf, periodsOf, stepsOf, subjectsOf, totalsIn } from "./series.js";
import { figure, groupedBy } from "./swarm.js";
import { icon, latencyRows, stepRow } from "./system.js";
import { faultBars } from "./timeline.js";

const THROUGHPUT_HEIGHT = 120, DROPS_HEIGHT = 60, CALLS_HEIGHT = 130, TOP = 9, WIDTH = 1000;
const FAULT_ROWS_MAX = 3, PERIODS_MAX = 9, SHORTEST_AXIS_S = 30, SHORTEST_PERIOD_S = 0.5;
const NO_REPLY_S = 1; // a call without an end counts to a fault that begins within this time
const OUTSIDE = "a client outside"; // as ../durations.py names it
const WINDOWS = [[60, "the last minute"], [180, "the last 3 minutes"], [Infinity, "all that is kept"]];

/** Returns a round number that is not below a value. Its half is round too. */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10].find((factor) => factor * power >= value * 0.999);
}

/** Renders a scale and an area with one line of steps for each function of `values`. A line has gaps where no step is. */
function stepRows({ axis, steps, clock }, { name, height, least, values, format, looks, describe }) {
  const most = Math.max(0, ...steps.flatMap((step) => values.map((value) => value(step)))), top = roundUp(Math.max(least, most));
  const x = (at) => (WIDTH * axis.part(at)).toFixed(1), y = (value) => (height - 2 - ((height - 2 - TOP) * value) / top).toFixed(1);
  const follows = (n) => n > 0 && steps[n].from - steps[n - 1].until < 1e-4;
  const path = (value) => steps.map((step, n) => `${follows(n) ? "V" : `M${x(step.from)} `}${y(value(step))}H${x(step.until)}`).join("");
  const ticks = height > DROPS_HEIGHT ? [0, top / 2, top] : [0, top];
  const point = (event) => {
    const at = axis.timeAt(event.offsetX / event.target.clientWidth), step = steps.find((candidate) => candidate.from <= at && at < candidate.until);
    showTip(event, `${clock(step?.from ?? at)}: ${step ? describe(step) : "not measured"}`);
  };
  return html`<div class="scale soft" aria-hidden="true">${steps.length ? ticks.map((tick) => html`<span style="top: ${y(tick)}px">${format(tick)}</span>`) : nothing}</div>
    <div class="area">${axis.bands()}<svg class="lines" viewBox="0 0 ${WIDTH} ${height}" preserveAspectRatio="none" style="height: ${height}px" role="img"
      aria-label="${name} over time: ${steps.length ? `at most ${format(most)}` : "not measured"}" @pointermove=${point} @pointerdown=${point} @pointerleave=${(event) => showTip(event, "")}>
      <path class="grid" d=${ticks.map((tick) => `M0 ${y(tick)}H${WIDTH}`).join("")}></path>
      ${values.map((value, n) => svg`<path class=${looks[n]} d=${path(value)}></path>`)}</svg><p class="tip" hidden></p></div>`;
}

function heading(title, ...more) {
  return html`<span></span><div class="controls"><h3>${title}</h3>${more}</div>`;
}

function loadRows(view, { ways }) {
  const perSecond = (step) => step.drops / (step.until - step.from), packets = (rate) => `${figure(Number(rate.toPrecision(3)))} /s`;
  return html`${heading("Throughput", ways.map((way, n) => html`<span class="key way-${n}">${way}</span>`))}
    ${stepRows(view, {
      name: "Throughput", height: THROUGHPUT_HEIGHT, least: 1000, values: ways.map((_, n) => (step) => step.rates[n]), format: bitRate, looks: ["way-0", "way-1"],
      describe: (step) => ways.map((way, n) => `${way} ${bitRate(step.rates[n])}`).join(", "),
    })}
    ${heading("Dropped packets")}
    ${stepRows(view, { name: "Dropped packets", height: DROPS_HEIGHT, least: 1, values: [perSecond], format: packets, looks: ["drops"], describe: (step) => `${packets(perSecond(step))} dropped` })}`;
}

const countOf = (points) => Math.round(points.reduce((sum, point) => sum + (point[6] ?? 1), 0));

/** Renders the figures of each period between the beginnings and ends of faults. */
function periodTable({ axis, steps, clock, end }, subject, points, isTimed) {
  const periods = periodsOf(axis.begin, end, axis.faults, SHORTEST_PERIOD_S).slice(-PERIODS_MAX), ways = subject?.ways ?? [];
  const heads = ["Period", "Faults", ...ways, ...(subject ? ["Drops"] : []), ...(points.length ? ["Calls", points.some((point) => point[2] === "unknown") ? "Failed or unknown" : "Failed", "Median"] : [])];
  const byPeriod = groupedBy(points, ([began, latency, mark]) => periodOf(periods, began, mark === "ok" ? began : began + (latency ?? NO_REPLY_S)));
  const row = (period) => {
    const totals = totalsIn(steps, period, periods), some = byPeriod.get(period) ?? [];
    const good = some.filter((point) => point[2] === "ok"), failed = countOf(some.filter((point) => ["failed", "unknown"].includes(point[2])));
    const load = totals ? [...ways.map((_, n) => bitRate(totals.rates[n])), figure(Math.round(totals.drops))] : [...ways, ""].map(() => "–");
    const calls = some.length || isTimed(period) ? [figure(countOf(some)), figure(failed), good.length ? duration(medianOf(good)) : "–"] : ["–", "–", "–"];
    return html`<tr class=${period.faults.length ? "faulty" : ""}><th scope="row">${clock(period.from)} to ${clock(period.until)}</th>
      <td class="words">${period.faults.length ? period.faults.map((fault) => html`<div><b>${fault.number}</b> ${fault.text}</div>`) : "none"}</td>
      ${[...(subject ? load : []), ...(points.length ? calls : [])].map((cell) => html`<td>${cell}</td>`)}</tr>`;
  };
  return html`<div class="figures periods" tabindex="0"><table aria-label="Periods"><thead><tr>${heads.map((head) => html`<th scope="col">${head}</th>`)}</tr></thead><tbody>${periods.map(row)}</tbody></table></div>`;
}

export class Plots {
  chosen = ""; // the key of the subject that the user has chosen
  subject = ""; // that of the one that is shown
  window = 180;
  operations = 0; // which of a run's own plots gives the durations
  #key = null;
  #content = nothing;
  #axis = null;

  /** Renders the plots. They are built anew only when they change, about once a second. */
  view(page, swarm) {
    const { journal, about } = page, origin = about.origin ?? 0, samples = journal.between("load", -Infinity, Infinity);
    const window = about.run || page.moment < journal.now - this.window ? Infinity : this.window;
    const key = [this.chosen, window, this.window, this.operations, page.timesCalls, Math.floor(journal.now), samples.at(-1)?.at, journal.at("timing", journal.now).size, swarm.links.length].join();
    if (key !== this.#key || about !== this.about) {
      Object.assign(this, { about, origin });
      this.#key = key;
      this.#content = this.#build(page, swarm, samples.map((sample) => sample.value), window);
    }
    if (this.#content === nothing) return nothing;
    return html`<section class="box plots ${page.mode === "live" ? "" : "past"}" aria-label="Plots" style="--moment: ${100 * this.#axis.part(page.moment - origin)}%">${this.#content}</section>`;
  }

  #build(page, swarm, samples, window) {
    const { journal, about } = page, { origin } = this, subjects = samples.length ? subjectsOf(samples, swarm) : [];
    const ofRun = (about.run?.system?.plots ?? about.run?.plots ?? []).filter((plot) => !plot.is_minor);
    if (about.run && !subjects.length) return nothing;
    // The first subject with traffic stays, so that the plots do not change under the reader's eyes.
    const busiest = subjects.reduce((most, other) => (other.bytes > most.bytes ? other : most), subjects[0]);
    const subject = subjects.find(({ key }) => key === this.chosen) ?? subjects.find(({ key, bytes }) => key === this.subject && bytes) ?? busiest;
    this.subject = subject?.key ?? "";
    const end = journal.now - origin, begin = Math.max(page.begin - origin, end - window);
    const shifted = (bar) => ({ ...bar, from: bar.from - origin, until: bar.until - origin });
    const faults = faultBars(journal).filter((bar) => bar.look !== "unseen").map((bar, n) => ({ ...shifted(bar), number: n + 1 })).filter((bar) => bar.until > begin);
    const clock = (at) => (about.origin === null ? page.clock(at) : `${at.toFixed(1).replace("-0.0", "0.0")} s`);
    const axis = (this.#axis = new TimeAxis(begin, Math.max(end, begin + (about.run ? 0.001 : SHORTEST_AXIS_S)), faults, about.origin === null ? clock : null));
    const view = { axis, clock, end, steps: subject ? stepsOf(samples, subject, origin).filter((step) => step.until > begin) : [] };
    const calls = about.run ? ofRun[this.operations]?.points ?? [] : subject ? callsOf(journal.between("calls", -Infinity, Infinity).map((entry) => entry.value), subject, origin) : [];
    const points = calls.filter(([began]) => began >= begin), timed = journal.spans("timing").filter((span) => !span.value.error).map(shifted);
    const isTimed = (period) => about.run || timed.some((span) => span.from < period.until && span.until > period.from);
    return html`<div class="controls"><h2 id="plots" tabindex="-1">Plots</h2>${subject ? this.#subjectChoice(page, subjects) : nothing}
        ${about.run || !subject ? nothing : choice("over", WINDOWS, this.window, (seconds) => this.#set(page, { window: seconds }))}</div>
      ${subject ? html`<div class="chart">
          ${faults.length ? packed(faults, FAULT_ROWS_MAX).map((bars, n) => html`<span class="soft">${n ? "" : "Faults"}</span><div class="track">${bars.map((bar) => axis.bar(bar.from, bar.until, bar.look, bar.number, bar.text))}</div>`) : stepRow(axis, about.run?.result.steps ?? [])}
          ${loadRows(view, subject)} ${about.run && !ofRun.length ? nothing : this.#callRows(page, view, points, ofRun)} ${axis.ticks()}</div>
        ${periodTable(view, subject, points, isTimed)}
        ${about.run?.result.world === "guest kernel" ? html`<p class="soft">The guest kernel is polled rarely, so throughput and drops are means over up to 30 seconds, also across the edges of faults.</p>` : nothing}`
      : html`<p class="soft">When containers talk to each other, or a port is published, their throughput and drops are plotted here.</p>`}`;
  }

  #set(page, changes) {
    Object.assign(this, changes);
    page.change({});
  }

  #subjectChoice(page, subjects) {
    const option = ({ key, title }) => html`<option .value=${key} .selected=${key === this.subject}>${title}</option>`;
    return html`<select aria-label="Link, port or pair" @change=${({ target }) => this.#set(page, { chosen: target.value })}>
      ${[...groupedBy(subjects, (subject) => subject.group)].map(([group, some]) => html`<optgroup label=${group}>${some.map(option)}</optgroup>`)}</select>`;
  }

  #callRows(page, { axis, clock }, points, ofRun) {
    const { about, journal } = page, latency = points.length ? new Latency(points, axis.part, CALLS_HEIGHT) : null;
    const counts = [...(latency?.groups ?? [])].map(([mark, some]) => html`<span class="count">${icon(mark)} ${figure(countOf(some))} ${MARKS[mark].words}</span>`);
    const plot = latency ? latencyRows(latency, axis, `${figure(countOf(points))} durations over time, on a log scale`, clock) : nothing;
    if (about.run) {
      const which = choice("of the run's", ofRun.map(({ title }, n) => [n, title]), this.operations, (n) => this.#set(page, { operations: n }));
      return html`${heading("Duration of calls", which, counts)}${plot}`;
    }
    const timing = journal.at("timing", journal.now).get("all"), canTime = about.origin === null && !about.is_remote;
    const toggle = html`<button aria-pressed=${page.timesCalls} @click=${() => page.timeCalls(!page.timesCalls)}>${page.timesCalls ? "Stop measuring" : "Measure calls"}</button>`;
    const [look, note] = !canTime ? ["soft", "Calls are measured in a live cluster on this machine, and in the report of a run."]
      : timing?.error ? ["bad", timing.error]
      : timing ? ["cost", `All packets leave the kernel's fast path while calls are measured: large transfers are slower.${latency ? "" : " No call has been seen here yet."}`]
      : ["soft", "Measuring calls takes all packets off the kernel's fast path, so large transfers get slower. The plots above do not."];
    const outside = points.some((point) => point[3] === OUTSIDE) ? html`<span></span><p class="soft">Calls from your machine are timed at the server, so they lack the way there and back.</p>` : nothing;
    return html`${heading("Duration of calls", canTime ? toggle : nothing, counts)}<span></span><p class=${look}>${note}</p>${outside}${plot}`;
  }
}
