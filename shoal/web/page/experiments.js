// The report of `shoal try`: the call graph with its bad services and links, the table, and the evidence of each row.
import { html, nothing, render } from "./vendor/lit-html.js";
import { callGraph } from "./graph.js";
import { LOOKS, SIGNS, command, folded, logLine, prose, table } from "./parts.js";
import { counted, listed } from "./swarm.js";

const NOTICE_MS = 3000;

const targetOf = (row) => (row.caller ? `${row.caller} → ${row.service}` : row.service);
const nameOf = (row) => `${targetOf(row)} (${row.fault})`;
const exitsOf = (row) => (Object.keys(row.exits).length ? `; ${Object.keys(row.exits).join(", ")} exited` : "");
const silenceOf = (row) => (row.silent_callers.length ? `; not called again by ${row.silent_callers.join(", ")}` : "");
const remarksOf = (row) => exitsOf(row) + silenceOf(row);
const hasEvidence = (row) => row.is_bad || remarksOf(row) || row.reasons.length || row.failed_tests.length || row.new_lines.length || row.output;

function lookOf(row) {
  if (row.is_bad) return "bad";
  if (remarksOf(row)) return "warning";
  return { unaffected: "good", "fails meanwhile": "" }[row.effect] ?? "warning";
}

/** Returns the few words that mark a service or a link in the graph. */
function markOf(row) {
  if (row.is_bad || !remarksOf(row)) return row.effect.replace(" meanwhile", "");
  return silenceOf(row) ? "not called again" : "exits";
}

function sentenceOf({ rows, undecided }) {
  const bad = rows.filter((row) => row.is_bad), hanging = rows.filter((row) => row.effect === "hangs meanwhile");
  if (bad.length) return `${bad.length} of ${counted(rows.length, "experiment")} failed: ${listed(bad.map(nameOf))}`;
  if (undecided.length) return `Not decided: ${undecided[0]}`;
  return `Nothing stayed broken in ${counted(rows.length, "experiment")}${hanging.length ? `, but the tests hung during ${hanging.length}` : ""}`;
}

function graphOf({ graph, rows }) {
  const marked = (caller, service, note) => {
    const own = rows.filter((row) => row.caller === caller && row.service === service);
    const worst = own.find((row) => row.is_bad) ?? own.find((row) => lookOf(row) === "warning");
    return worst ? { look: lookOf(worst), note: `${SIGNS[lookOf(worst)]} ${markOf(worst)}` } : { look: own.length ? "" : "untried", note };
  };
  const names = new Set([...graph.links.flatMap((link) => [link.caller, link.callee]), ...Object.keys(graph.services)]), hosts = new Map(Object.entries(graph.services));
  const node = (name) => ({ name, ...marked("", name, hosts.get(name)?.length > 1 ? counted(hosts.get(name).length, "replica") : "") });
  const edge = (link) => ({ ...link, ...marked(link.caller, link.callee, [...link.ports, ...link.udp_ports.map((port) => `${port}/udp`)].join(", ")) });
  if (!names.size) return nothing;
  return html`<section class="box" aria-label="Who calls whom"><h2>Who calls whom</h2>${callGraph([...names].map(node), graph.links.map(edge))}
    <p class="soft">A mark says what your application does after a fault at that place. The bug is often in a caller. Dashed parts had no experiment.</p></section>`;
}

function tableOf(rows) {
  const cells = (row, number) => {
    const open = () => (document.getElementById(`row-${number}`).open = true);
    return [targetOf(row), row.fault, html`<span class="effect ${lookOf(row)}">${SIGNS[lookOf(row)]} ${row.effect}${remarksOf(row)}</span>`,
      { null: "–", 0: "at once" }[row.recovered_s] ?? `${row.recovered_s.toFixed(1)} s`,
      hasEvidence(row) ? html`<a href="#row-${number}" @click=${open}>${row.failed_tests[0] ?? "details"}</a>${row.failed_tests.length > 1 ? ` and ${row.failed_tests.length - 1} more` : ""}` : ""];
  };
  return html`<section class="box experiments" aria-label="Experiments" tabindex="0"><h2>Experiments <span class="soft">the worst first</span></h2>
    ${table(["Service or link", "Fault", "Your application", "Time to recover", "Evidence"], rows.map(cells))}</section>`;
}

function evidenceOf(page, row, number) {
  if (!hasEvidence(row)) return nothing;
  return html`<details class="evidence" id="row-${number}" ?open=${row.is_bad}><summary class=${lookOf(row)}>${nameOf(row)}: ${row.effect}</summary>
    ${row.reasons.map((reason) => html`<p>${prose(reason)}</p>`)}
    ${Object.entries(row.exits).map(([container, error]) => html`<p>${container} exited: ${error}</p>`)}
    ${row.silent_callers.map((caller) => html`<p>The tests pass, but ${caller} has not called ${row.service} again since the fault.</p>`)}
    ${row.failed_tests.length ? html`<p>Failed tests: <code>${row.failed_tests.join(", ")}</code></p>` : nothing}
    ${row.new_lines.length ? html`<p>New in the logs, with the time since the fault began:</p><pre tabindex="0">${row.new_lines.map(logLine).join("\n")}</pre>` : nothing}
    ${row.output ? folded("The end of the tests' output", () => html`<pre tabindex="0">${row.output}</pre>`) : nothing}
    ${row.again ? html`<p>Play it again: ${command(page, row.again)}</p>` : nothing}</details>`;
}

/** Renders the whole report. `tried` is what ../try_page.py makes. */
export function showExperiments(tried, notice = "") {
  const page = { notify: (text) => showExperiments(tried, text) }, look = LOOKS[tried.verdict], sentence = sentenceOf(tried);
  const rows = ["bad", "warning", "", "good"].flatMap((wanted) => tried.rows.filter((row) => lookOf(row) === wanted));
  if (notice) setTimeout(() => showExperiments(tried), NOTICE_MS);
  document.title = `${tried.title} - Shoal`;
  render(html`<header><h1>What breaks ${tried.title}?</h1>
      <span class="soft">${tried.command ? html`tested with <code>${tried.command}</code>` : "without tests of yours"}, in ${Math.round(tried.lasted_s)} s</span>
      <b class="chip ${look}">${tried.verdict.toUpperCase()}</b></header>
    <main><p class="headline verdict ${look} ${sentence.length > 80 ? "long" : ""}" role="status" aria-label="Verdict"><span aria-hidden="true">${SIGNS[look]}</span> ${prose(sentence)}</p>
      ${sentence.includes(tried.stopped) ? nothing : html`<p class="cost">⚠ ${prose(tried.stopped)}</p>`}
      ${tried.output ? html`<pre class="box" tabindex="0">${tried.output}</pre>` : nothing}
      ${graphOf(tried)} ${rows.length ? tableOf(rows) : nothing}
      ${rows.some(hasEvidence) ? html`<section class="box" aria-label="Evidence"><h2>Evidence</h2>${rows.map((row, number) => evidenceOf(page, row, number))}</section>` : nothing}
      <section class="box" aria-label="About this run"><h2>About this run</h2>${tried.notes.map((note) => html`<p>${prose(note)}</p>`)}
        ${tried.left_out.length ? html`<p class="warning">⚠ Left out: ${tried.left_out.join("; ")}</p>` : nothing}
        <p>Try it again: ${command(page, tried.again)}</p></section>
      <p class="notice ${notice && "shown"}" role="status" aria-label="Answer">${notice}</p></main>`, document.body);
}
