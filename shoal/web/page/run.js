// The views specific to a recorded run: its verdict, its failures with their context, its steps and forks.
import { html, nothing } from "./vendor/lit-html.js";
import { repeat } from "./vendor/repeat.js";
import { command, folded, logLine, prose, sending, table } from "./parts.js";
import { counted } from "./swarm.js";

const STORY_BEFORE = 15, FORKS_SHOWN = 4, LINES_OPEN_MAX = 20, STEPS_OPEN_MAX = 12;
const STATE_STYLES = { violated: "bad", unchecked: "warning", waived: "warning", held: "" };

function lines(title, story, isOpen = false) {
  const line = (entry) => (typeof entry === "string" ? entry : logLine(entry));
  return story.length ? html`<details ?open=${isOpen && story.length <= LINES_OPEN_MAX}><summary>${title}</summary><pre tabindex="0">${story.map(line).join("\n")}</pre></details>` : nothing;
}

/** Renders the outcome of each check, the worst first. */
function checks(run) {
  const outcomes = run.result.checks ?? [];
  const row = ({ check, subject, state, detail, waived_by: waiver }) =>
    [subject, check, html`<span class=${STATE_STYLES[state]}>${state}${waiver ? html` by ${prose(waiver)}` : nothing}</span>`, prose(detail)];
  const rows = () => Object.keys(STATE_STYLES).flatMap((state) => outcomes.filter((outcome) => outcome.state === state)).map(row);
  const all = () => table(["Subject", "Check", "Outcome", "Detail"], rows());
  if (outcomes.some((outcome) => outcome.state !== "held")) return html`<details open><summary>${run.check_counts}</summary>${all()}</details>`;
  return outcomes.length ? folded(run.check_counts, all) : nothing;
}

/** Renders a run's result. It does not depend on the playback time, so it is rendered only once. */
export function report(page) {
  const { origin, run } = page.about, { failures, steps, story, versions, replay_differs: differs } = run.result;
  const jump = (at) => html`<button @click=${() => { page.goTo(origin + at); (document.getElementById("replay") ?? document.body).scrollIntoView(); }}>${at.toFixed(2)} s</button>`;
  const failure = (finding, number) => html`<h3 class="bad">✕ ${prose(finding.text)}</h3>
    <p class="controls">Go to ${(run.moments?.[number] ?? [[finding.at, ""]]).map(([at, what]) => html`<span>${jump(at)} ${what}</span>`)}</p>
    ${number ? nothing : lines("New in the logs", run.result.new_output, true)}
    ${lines("What happened before", story.filter((line) => line.at <= (finding.harm?.seen_at ?? finding.at) + 1e-6).slice(-STORY_BEFORE), !run.system)}
    ${lines("The last changes of the store, and failed calls", run.system && finding.kind !== "invariant" ? [] : finding.exchanges)} ${lines("The last packets", finding.packets)}
    ${lines("The last lines that containers printed", finding.printed, !run.system)}`;
  const isSkipped = (played) => played.said.startsWith("not done: ");
  const outcome = (played) => (played.problem ? html`<span class="bad">✕ ${prose(played.problem)}</span>` : isSkipped(played) ? html`<span class="warning">⚠ ${prose(played.said)}</span>` : "✓");
  const step = (played) => [jump(played.began), html`${played.what}${played.said && !isSkipped(played) ? lines("output", [played.said]) : nothing}`, outcome(played)];
  const summary = () => html`<pre class="summary">${run.summary.join("\n")}</pre>`, allSteps = () => table(["At", "Step", "Result"], steps.map(step));
  const undecided = () => run.undecided.map((reason) => html`<p class="warning about">⚠ Not decided: ${prose(reason)}</p>`);
  return html`<section class="box" aria-label="Result"><h2 id="result">Result</h2>
    ${run.system ? undecided() : html`<p class="about">${prose(run.about ?? "")}</p>`}
    ${run.system || run.summary.length > 2 * LINES_OPEN_MAX ? folded("The summary as text", summary) : summary()}<p>Play it again: ${command(page, run.again)} <span class="soft">${versions}</span></p>
    ${lines("This run does not repeat", differs ? [differs] : [], true)}
    ${failures.filter((finding) => finding.kind !== "undecided").map(failure)} ${lines("Messages before the failure", run.messages, true)}
    ${checks(run)}
    ${steps.length > STEPS_OPEN_MAX ? folded(`${steps.length} steps`, allSteps) : steps.length ? allSteps() : nothing} ${lines(`The last ${story.length} events`, story)}</section>`;
}

export function forks(page) {
  const { origin, run, can_act: canAct } = page.about, at = Math.max(0, page.moment - origin).toFixed(2);
  if (!run.forks.length && !page.about.is_fork) return nothing;
  const open = run.forks.filter((choice) => at < choice.until), more = open.slice(FORKS_SHOWN);
  const list = (some) => html`<ul>${repeat(some, (choice) => choice.step, fork)}</ul>`;
  const fork = ({ step, what }) => html`<li>${canAct ? html`<button @click=${sending(page, `${step}@${at}`)}>From here, without step ${step}: ${what}</button>` : `From here, without step ${step}: ${what}`}
    ${command(page, `${run.again} --without ${step}@${at} --report fork.html`)}</li>`;
  return html`<section class="box forks" aria-label="Fork"><h2>Fork</h2>
    ${open.length ? list(open.slice(0, FORKS_SHOWN)) : html`<p class="soft">Go back in time, to let the run go on without one of its faults.</p>`}
    ${more.length ? html`<details .open=${Boolean(page.hasAllForks)} @toggle=${({ target }) => page.change({ hasAllForks: target.open })}>
      <summary>${counted(more.length, "more fault")}</summary>${page.hasAllForks ? list(more) : nothing}</details>` : nothing}
    ${page.about.is_fork && canAct ? html`<button @click=${sending(page, "original")}>Back to the original run</button>` : nothing}</section>`;
}
