// The report of `shoal try`: the findings with their calls, the call graph, the table, and the evidence of each row.
import { html, nothing, render } from "./vendor/lit-html.js";
import { callGraph } from "./graph.js";
import { LOOKS, SIGNS, command, folded, logLine, prose, table } from "./parts.js";
import { counted } from "./swarm.js";

const NOTICE_MS = 3000, CALLS_MAX = 30, KINDS_UNFOLDED = 15;
const ENDINGS = { pending: "still waiting", abandoned: "the caller gave up", broken: "the connection broke" };

const targetOf = (row) => (row.caller ? `${row.caller} → ${row.service}` : row.service);
const nameOf = (row) => `${targetOf(row)} (${row.fault})`;
const exitsOf = (row) => (Object.keys(row.exits).length ? `; ${Object.keys(row.exits).join(", ")} exited` : "");
const silenceOf = (row) => (row.silent_callers.length ? `; not called again by ${row.silent_callers.join(", ")}` : "");
const remarksOf = (row) => exitsOf(row) + silenceOf(row);
// Tests that fail only during a fault tell nothing about the application.
const hasEvidence = (row) => ["bad", "warning"].includes(lookOf(row));

function lookOf(row) {
  if (row.is_bad) return "bad";
  if (remarksOf(row) || row.findings.length) return "warning";
  return { unaffected: "good", recovers: "", "not checked": "", "fails meanwhile": "" }[row.effect] ?? "warning";
}

const labelOf = (finding) => (finding.is_accepted ? "accepted" : finding.severity);

/** Returns the requests and the ends of some calls, in the order of time. */
function arrowsOf(calls) {
  const ofCall = (call, index) => {
    const isLost = call.fault === "lose-request", isAnswered = !(call.outcome in ENDINGS);
    const said = (...parts) => `${index + 1}. ${parts.filter(Boolean).join(", ")}`, fault = call.fault && `fault: ${call.fault}`;
    const ending = isAnswered ? [call.outcome, call.status].join(" ").trim() : ENDINGS[call.outcome];
    return [
      { at: call.began, from: call.caller, to: call.callee, text: said(call.kind || "call", isLost && fault), look: isLost ? "bad lost" : "" },
      { at: call.ended ?? Infinity, from: call.callee, to: call.caller, text: said(ending, !isLost && fault),
        look: `reply ${call.fault ? "bad" : call.outcome === "ok" ? "" : "warning"} ${call.fault === "lose-reply" ? "lost" : isAnswered ? "" : "absent"}` },
    ];
  };
  return calls.flatMap(ofCall).sort((one, other) => one.at - other.at || 0);
}

function sequenceOf(title, calls, lanes) {
  if (!calls.length) return nothing;
  const line = ({ at, from, to, text, look }) => {
    const start = lanes.indexOf(from), end = lanes.indexOf(to);
    return html`<li aria-label="${from} to ${to}: ${text}"><span class="soft">${at === Infinity ? "" : `${at.toFixed(3)} s`}</span>
      <div class="call ${look} ${end < start ? "leftward" : ""}" style="--first: ${Math.min(start, end)}; --span: ${Math.abs(end - start) || 0.5}">${text}</div></li>`;
  };
  return html`<figure class="calls" style="--lanes: ${lanes.length}" tabindex="0"><figcaption>${title}</figcaption>
    <div class="callers">${lanes.map((lane) => html`<b>${lane}</b>`)}</div><ul>${arrowsOf(calls.slice(0, CALLS_MAX)).map(line)}</ul>
    ${calls.length > CALLS_MAX ? html`<p class="soft">and ${counted(calls.length - CALLS_MAX, "more call")}</p>` : nothing}</figure>`;
}

function findingOf(page, finding) {
  const look = { error: "bad", warning: "warning", accepted: "soft" }[labelOf(finding)];
  const lanes = [...new Set([...finding.calls, ...finding.control_calls].flatMap((call) => [call.caller, call.callee]))];
  return html`<details class="evidence" ?open=${finding.fails_run}><summary><b class=${look}>${SIGNS[look]} ${labelOf(finding)}</b> ${prose(finding.summary)}</summary>
    ${finding.evidence.map((sentence) => html`<p>${prose(sentence)}</p>`)}
    <div class="compared">${sequenceOf(`Experiment ${finding.experiment}`, finding.calls, lanes)}${sequenceOf("Control experiment", finding.control_calls, lanes)}</div>
    ${printedOf(finding.log_lines, finding.output)}
    ${finding.remedy ? html`<p><b>Remedy:</b> ${prose(finding.remedy)}</p>` : nothing}
    ${finding.again ? html`<p>Play it again: ${command(page, finding.again)}</p>` : nothing}
    ${finding.is_accepted ? nothing : html`<p>To accept it: ${command(page, finding.accept)}</p>`}</details>`;
}

function unexplainedOf(page, seen) {
  const look = seen.is_accepted ? "soft" : "warning", lanes = [...new Set(seen.calls.flatMap((call) => [call.caller, call.callee]))];
  return html`<details class="evidence" ?open=${!seen.is_accepted}><summary><b class=${look}>${SIGNS[look]} ${seen.is_accepted ? "accepted" : "unexplained"}</b> ${prose(seen.summary)}</summary>
    ${seen.evidence.map((sentence) => html`<p>${prose(sentence)}</p>`)}
    <div class="compared">${sequenceOf(`Experiment ${seen.experiment}`, seen.calls, lanes)}</div>
    ${printedOf([], seen.output)}
    ${seen.is_accepted ? nothing : html`<p>If that is intended: ${command(page, seen.accept)}</p>`}</details>`;
}

function printedOf(logged, output) {
  return html`${logged.length ? html`<p>New in the logs, with the time since the fault began:</p><pre tabindex="0">${logged.map(logLine).join("\n")}</pre>` : nothing}
    ${output ? folded("The end of the tests' output", () => html`<pre tabindex="0">${output}</pre>`) : nothing}`;
}

function callsOf(calls) {
  if (!calls.length) return nothing;
  const all = () => table(["Link", "Call", "Timeout and retries"], calls.map((call) => [`${call.caller} → ${call.callee}`, call.kind || "any call", call.measured]));
  return html`<section class="box experiments" aria-label="Calls" tabindex="0"><h2>Calls</h2>${calls.length > KINDS_UNFOLDED ? folded(`${calls.length} kinds of call`, all) : all()}</section>`;
}

function graphOf({ graph, rows, marks }) {
  const marked = (caller, service, note) => {
    const own = rows.filter((row) => row.caller === caller && row.service.split(", ").includes(service));
    const found = marks.find((mark) => !mark.is_accepted && (caller ? mark.service === caller && mark.callee === service : mark.service === service && !mark.callee));
    const row = own.find((row) => (row.is_bad && !row.findings.length) || row.effect === "undecided");
    if (!found && !row) return { look: own.length ? "" : "untried", note };
    const look = found?.fails_run || row?.is_bad ? "bad" : "warning";
    return { look, note: `${SIGNS[look]} ${found ? found.kind.replaceAll("-", " ") : row.effect.replace(" meanwhile", "")}` };
  };
  const names = new Set([...graph.links.flatMap((link) => [link.caller, link.callee]), ...Object.keys(graph.services)]), hosts = new Map(Object.entries(graph.services));
  const node = (name) => ({ name, ...marked("", name, hosts.get(name)?.length > 1 ? counted(hosts.get(name).length, "replica") : "") });
  const edge = (link) => ({ ...link, ...marked(link.caller, link.callee, [...link.ports, ...link.udp_ports.map((port) => `${port}/udp`)].join(", ")) });
  if (!names.size) return nothing;
  return html`<section class="box" aria-label="Who calls whom"><h2>Who calls whom</h2>${callGraph([...names].map(node), graph.links.map(edge))}
    <p class="soft">A finding stands at the service to repair, or at its link. Dashed parts had no experiment.</p></section>`;
}

function tableOf(rows) {
  const cells = (row, number) => {
    const open = () => (document.getElementById(`row-${number}`).open = true);
    return [targetOf(row), row.fault, html`<span class="effect ${lookOf(row)}">${SIGNS[lookOf(row)]} ${row.effect_text}${remarksOf(row)}</span>`,
      { null: "–", 0: "at once" }[row.recovered_s] ?? `${row.recovered_s.toFixed(1)} s`,
      hasEvidence(row) ? html`<a href="#row-${number}" @click=${open}>${row.failed_tests[0] ?? "details"}</a>${row.failed_tests.length > 1 ? ` and ${row.failed_tests.length - 1} more` : ""}` : ""];
  };
  return html`<section class="box experiments" aria-label="Experiments" tabindex="0"><h2>Experiments <span class="soft">the worst first</span></h2>
    ${table(["Service or link", "Fault", "Your application", "Time to recover", "Evidence"], rows.map(cells))}</section>`;
}

function evidenceOf(page, row, number) {
  if (!hasEvidence(row)) return nothing;
  return html`<details class="evidence" id="row-${number}" ?open=${row.is_bad && !row.findings.length}><summary class=${lookOf(row)}>${nameOf(row)}: ${row.effect_text}</summary>
    ${row.reasons.map((reason) => html`<p>${prose(reason)}</p>`)}
    ${Object.entries(row.exits).map(([container, error]) => html`<p>${container} exited: ${error}</p>`)}
    ${row.silent_callers.map((caller) => html`<p>The tests pass, but ${caller} has not called ${row.service} again since the fault.</p>`)}
    ${row.failed_tests.length ? html`<p>Failed tests: <code>${row.failed_tests.join(", ")}</code></p>` : nothing}
    ${printedOf(row.new_lines, row.output)}
    ${row.again ? html`<p>Play it again: ${command(page, row.again)}</p>` : nothing}</details>`;
}

/** Renders the whole report. `tried` is what shoal/trial/report/page.py makes. */
export function showExperiments(tried, notice = "") {
  const page = { notify: (text) => showExperiments(tried, text) }, look = LOOKS[tried.verdict], sentence = tried.headline;
  const rows = ["bad", "warning", "", "good"].flatMap((wanted) => tried.rows.filter((row) => lookOf(row) === wanted));
  if (notice) setTimeout(() => showExperiments(tried), NOTICE_MS);
  document.title = `${tried.title} - Shoal`;
  render(html`<header><h1>What breaks ${tried.title}?</h1>
      <span class="soft">${tried.command ? html`tested with <code>${tried.command}</code>` : "without tests of yours"}, in ${Math.round(tried.lasted_s)} s</span>
      <b class="chip ${look}">${tried.verdict.toUpperCase()}</b></header>
    <main><p class="headline verdict ${look} ${sentence.length > 80 ? "long" : ""}" role="status" aria-label="Verdict"><span aria-hidden="true">${SIGNS[look]}</span> ${prose(sentence)}</p>
      ${sentence.includes(tried.stopped) ? nothing : html`<p class="cost">⚠ ${prose(tried.stopped)}</p>`}
      ${tried.output ? html`<pre class="box" tabindex="0">${tried.output}</pre>` : nothing}
      ${tried.logs ? html`<pre class="box" tabindex="0">${tried.logs}</pre>` : nothing}
      ${tried.findings.length ? html`<section class="box" aria-label="Findings"><h2>Findings</h2>${tried.findings.map((finding) => findingOf(page, finding))}</section>` : nothing}
      ${tried.unexplained.length ? html`<section class="box" aria-label="Unexplained"><h2>Seen, but not explained</h2>${tried.unexplained.map((seen) => unexplainedOf(page, seen))}</section>` : nothing}
      ${callsOf(tried.calls)}
      ${tried.not_tested.length ? html`<section class="box" aria-label="Not tested"><h2>Not tested</h2>${tried.not_tested.map((gap) => html`<p>${gap.what}, because ${prose(gap.because)}</p>`)}</section>` : nothing}
      ${graphOf(tried)} ${rows.length ? tableOf(rows) : nothing}
      ${rows.some(hasEvidence) ? html`<section class="box" aria-label="Evidence"><h2>Evidence</h2>${rows.map((row, number) => evidenceOf(page, row, number))}</section>` : nothing}
      <section class="box" aria-label="About this run"><h2>About this run</h2>${tried.notes.map((note) => html`<p>${prose(note)}</p>`)}
        ${tried.left_out.length ? html`<p class="warning">⚠ Left out: ${tried.left_out.join("; ")}</p>` : nothing}
        <p>Try it again: ${command(page, tried.again)}</p></section>
      <p class="notice ${notice && "shown"}" role="status" aria-label="Answer">${notice}</p></main>`, document.body);
}
