// Draws the anomalies of transactions: each transaction is a box, and each dependency an arrow to the next.
import { html, nothing } from "./vendor/lit-html.js";
import { folded } from "./parts.js";

const WORDS = { ww: "write → write", wr: "write → read", rw: "read → write", rt: "real time" };

function picture({ name, sentence, transactions, links }) {
  const keysAt = (n) => [links[n], links.at(n - 1)].filter(Boolean).map((link) => link[1]);
  const step = (n) => (text) => html`<li class=${keysAt(n).some((key) => text.includes(` ${key}: `)) ? "cause" : ""}>${text}</li>`;
  const box = ([who, steps], n) => html`<div class="transaction"><b>T${n + 1}</b> <span class="soft">${who}</span><ol>${steps.map(step(n))}</ol></div>`;
  const label = ([kind, key]) => `${WORDS[kind]}${key && `, key ${key}`}`;
  const arrow = (n) => (n + 1 === transactions.length ? nothing : links.length ? html`<div class="arrow">${label(links[n])}</div>` : html`<div></div>`);
  return html`<figure class="anomaly" aria-label=${name}>
    <div class="cycle"><div class="chain">${transactions.map((transaction, n) => [box(transaction, n), arrow(n)])}</div>
      ${links.length ? html`<div class="back">${label(links.at(-1))}</div>` : nothing}</div>
    <figcaption>${sentence}.</figcaption></figure>`;
}

/** Renders one example of each anomaly. One that the claimed level forbids is open: a cycle, if there is any. */
export function anomalies(all) {
  const forbidden = all.filter((anomaly) => anomaly.is_forbidden), first = forbidden.find((anomaly) => anomaly.links.length) ?? forbidden[0];
  const title = ({ words, is_forbidden: isForbidden }) => `${words[0].toUpperCase()}${words.slice(1)}${isForbidden ? "" : ", which the claimed level allows"}`;
  return [first ? html`<h2 class="bad">${title(first)}</h2>${picture(first)}` : nothing,
    all.filter((anomaly) => anomaly !== first).map((anomaly) => folded(title(anomaly), () => picture(anomaly)))];
}
