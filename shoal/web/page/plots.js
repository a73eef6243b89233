// Plots the throughput, the drops and the calls of one link, port or pair, over the bands of the faults.
import { html, nothing } from "./vendor/lit-html.js";
import { TimeAxis } from "./axis.js";
import { curveRows, heading, icon, latencyRows, noteRows, saveDots, sheetTable } from "./charts.js";
import { callCurves, loadCurves } from "./curves.js";
import { sampleNotes } from "./dots.js";
import { faultBars } from "./events.js";
import { countOf, secondsOf } from "./figures.js";
import { Latency, MARKS } from "./latency.js";
import { choice, packed } from "./parts.js";
import { periodsOf, withFigures } from "./periods.js";
import { callsOf, stepsOf, subjectsOf } from "./series.js";
import { periodSheet } from "./sheets.js";
import { subjectKey } from "./sites.js";
import { figure, groupedBy } from "./swarm.js";
import { stepRow } from "./system.js";
import { dotsOf, trafficCurves, trafficTable, viewOf } from "./traffic.js";

const CALLS_HEIGHT = 130, FAULT_ROWS_MAX = 3, SHORTEST_AXIS_S = 30;
const REPORTED_S = 1.3; // ../durations.py has recorded a call so long after its end
const WINDOWS = [[60, "the last minute"], [180, "the last 3 minutes"], [Infinity, "all that is kept"]];
const POLLED_RARELY = "The guest kernel is polled rarely, so throughput and drops are means over up to 30 seconds, also across the edges of faults.";

/** Returns the subjects between which an entry of a run's traffic goes. */
const pairsOf = (traffic) => traffic?.pairs.map(([one, other]) => subjectKey("pair", one, other)) ?? [];

function faultRows(axis) {
  return packed(axis.faults, FAULT_ROWS_MAX).map((bars, n) =>
    html`<span class="soft">${n ? "" : "Faults"}</span><div class="track">${bars.map((bar) => axis.bar(bar.from, bar.until, bar.look ?? "fault", bar.number, bar.text))}</div>`);
}

/** Renders the dots of some calls below a heading, which gets their counts. */
function durationRows(view, points, controls, above) {
  if (!points.length) return html`${heading("Duration of calls", controls)}${above}`;
  const latency = new Latency(points, view.axis.part, CALLS_HEIGHT);
  const counts = [...latency.groups].map(([mark, some]) => html`<span class="count">${icon(mark)} ${figure(countOf(some))} ${MARKS[mark].words}</span>`);
  return html`${heading("Duration of calls", controls, counts, saveDots(view, points, latency))}${above}
    ${latencyRows(latency, view.axis, `${figure(countOf(points))} durations over time, on a log scale`)}`;
}

export class Plots {
  chosen = ""; // the key of the subject that the user has chosen
  subject = ""; // that of the one that is shown
  window = 180;
  entry = 0; // which entry of a run's traffic is shown
  #key = null;
  #content = nothing;
  #axis = null;

  /** Renders the plots. They are built anew only when they change, about once a second. */
  view(page, swarm) {
    const { journal, about } = page, origin = about.origin ?? 0, samples = journal.between("load", -Infinity, Infinity);
    const window = about.run || page.moment < journal.now - this.window ? Infinity : this.window;
    const key = [this.chosen, window, this.window, this.entry, page.timesCalls, Math.floor(journal.now), samples.at(-1)?.at, journal.at("timing", journal.now).size, swarm.links.length].join();
    if (key !== this.#key || about !== this.about) {
      Object.assign(this, { about, origin });
      this.#key = key;
      this.#content = this.#build(page, swarm, samples.map((sample) => sample.value), window);
    }
    if (this.#content === nothing) return nothing;
    return html`<section class="box plots ${page.mode === "live" ? "" : "past"}" aria-label="Plots" style="--moment: ${100 * this.#axis.part(page.moment - origin)}%">${this.#content}</section>`;
  }

  /** Chooses a subject, and the entry of a run's traffic that goes between its ends. */
  choose(subject) {
    const entry = this.#entries.findIndex((traffic) => pairsOf(traffic).includes(subject));
    this.chosen = subject;
    if (entry >= 0 && !pairsOf(this.#entries[this.entry]).includes(subject)) this.entry = entry;
  }

  /** The entries of a run's traffic, unless system.js shows them. */
  get #entries() {
    return this.about.run?.system ? [] : this.about.run?.traffic ?? [];
  }

  #build(page, swarm, samples, window) {
    const { journal, about } = page, { origin } = this, subjects = samples.length ? subjectsOf(samples, swarm) : [], traffic = this.#entries[this.entry];
    if (about.run && !subjects.length && !traffic) return nothing;
    // The first subject with traffic stays, so that the plots do not change under the reader's eyes.
    const busiest = subjects.reduce((most, other) => (other.bytes > most.bytes ? other : most), subjects[0]);
    const subject = subjects.find(({ key }) => key === this.chosen) ?? subjects.find(({ key }) => pairsOf(traffic).includes(key))
      ?? subjects.find(({ key, bytes }) => key === this.subject && bytes) ?? busiest;
    this.subject = subject?.key ?? "";
    const end = journal.now - origin, begin = Math.max(page.begin - origin, end - window), bars = faultBars(journal).map((bar) => this.#shifted(bar));
    const faults = (about.run?.faults ?? bars.filter((bar) => bar.look !== "unseen").map((bar, n) => ({ ...bar, number: n + 1 }))).filter((fault) => fault.until >= begin);
    const axis = (this.#axis = new TimeAxis(begin, Math.max(end, begin + (about.run ? 0.001 : SHORTEST_AXIS_S)), faults, about.origin === null ? (at) => page.clock(at) : null));
    return html`<div class="controls"><h2 id="plots" tabindex="-1">Plots</h2>${subject ? this.#subjectChoice(page, subjects) : nothing}
        ${about.run || !subject ? nothing : choice("over", WINDOWS, this.window, (seconds) => this.#set(page, { window: seconds }))}</div>
      ${subject ? this.#ofSubject(page, subject, samples, end, bars.filter((bar) => bar.look === "unseen"))
        : about.run ? nothing : html`<p class="soft">When containers talk to each other, or a port is published, their throughput and drops are plotted here.</p>`}
      ${traffic ? this.#ofTraffic(page, traffic) : nothing}`;
  }

  #shifted(span) {
    return { ...span, from: span.from - this.origin, until: span.until - this.origin };
  }

  #faultRows() {
    return this.#axis.faults.length ? faultRows(this.#axis) : stepRow(this.#axis, this.about.run?.result.steps ?? []);
  }

  /** Renders the plots and the table of a link, a port or a pair. A run's requests are measured elsewhere, so they are no part of it. */
  #ofSubject(page, subject, samples, end, unseen) {
    const { journal, about } = page, axis = this.#axis, view = viewOf(about, axis, subject.title, about.run?.result.world === "guest kernel" ? [POLLED_RARELY] : []);
    const steps = stepsOf(samples, subject, this.origin).filter((step) => step.until > axis.begin);
    const points = callsOf(journal.between("calls", -Infinity, Infinity), subject, this.origin).filter(([began]) => began >= axis.begin);
    const measured = journal.spans("timing").filter((span) => !span.value.error).map((span) => this.#shifted(span))
      .map(({ from, until }) => ({ from: Math.max(from, axis.begin), until: until - REPORTED_S }));
    const periods = withFigures(periodsOf(axis.begin, end, axis.faults), steps, points, measured);
    const closed = journal.spans("closed").filter((span) => span.value === subject.key).map((span) => this.#shifted(span));
    return html`<div class="chart">${this.#faultRows()} ${loadCurves(view, steps, subject.ways).map(curveRows)}
        ${about.run ? nothing : this.#callRows(page, view, subject, points, measured)} ${axis.ticks()}</div>
      ${sheetTable(periodSheet(view, subject, periods, unseen, closed), "Periods")} ${view.notes.map((note) => html`<p class="soft">${note}</p>`)}`;
  }

  #ofTraffic(page, traffic) {
    const { about } = page, axis = this.#axis, { points, notes } = dotsOf(about.run.plots.find((plot) => plot.traffic === traffic.traffic));
    const choose = (entry) => this.#set(page, { entry, chosen: pairsOf(this.#entries[entry])[0] ?? this.chosen });
    return html`<div class="controls requests"><h2>Requests</h2>${choice("of the run's", this.#entries.map(({ name }, n) => [n, name]), this.entry, choose)}</div>
      <div class="chart">${this.#faultRows()} ${durationRows(viewOf(about, axis, traffic.name, notes), points, nothing, noteRows(notes))} ${trafficCurves(about, axis, traffic)} ${axis.ticks()}</div>
      ${trafficTable(about, axis, traffic)}`;
  }

  #set(page, changes) {
    Object.assign(this, changes);
    page.change({});
  }

  #subjectChoice(page, subjects) {
    const option = ({ key, title }) => html`<option .value=${key} .selected=${key === this.subject}>${title}</option>`;
    const choose = ({ target }) => {
      this.choose(target.value);
      page.change({});
    };
    return html`<select aria-label="Link, port or pair" @change=${choose}>
      ${[...groupedBy(subjects, (subject) => subject.group)].map(([group, some]) => html`<optgroup label=${group}>${some.map(option)}</optgroup>`)}</select>`;
  }

  #callRows(page, ofSubject, subject, points, measured) {
    const { about, journal } = page, timing = journal.at("timing", journal.now).get("all"), canTime = about.origin === null && !about.is_remote;
    const untimed = journal.at("untimed", journal.now), lacking = [subject.key, "all"].flatMap((key) => untimed.get(key) ?? []);
    const view = { ...ofSubject, notes: [...lacking, ...sampleNotes(points, "The percentiles are those of that sample.")] };
    const toggle = html`<button aria-pressed=${page.timesCalls} @click=${() => page.timeCalls(!page.timesCalls)}>${page.timesCalls ? "Stop measuring" : "Measure calls"}</button>`;
    const [look, note] = !canTime ? ["soft", "Calls are measured in a live cluster on this machine, and in the report of a run."]
      : timing?.error ? ["bad", timing.error]
      : timing ? ["cost", `All packets leave the kernel's fast path while calls are measured: large transfers are slower.${points.length || lacking.length ? "" : " No call has been seen here yet."}`]
      : ["soft", "Measuring calls takes all packets off the kernel's fast path, so large transfers get slower. The plots above do not."];
    return html`${durationRows(view, points, canTime ? toggle : nothing, html`<span></span><p class=${look}>${note}</p>${noteRows(view.notes)}`)}
      ${points.length ? callCurves(view, secondsOf(points, measured)).map(curveRows) : nothing}`;
  }
}
