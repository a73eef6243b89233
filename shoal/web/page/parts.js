// Small components shared by the views. `page` is the Page of main.js. lit-html escapes every value.
import { html, nothing, render } from "./vendor/lit-html.js";
import { repeat } from "./vendor/repeat.js";

export const LOOKS = { passed: "good", failed: "bad", undecided: "warning" };
export const SIGNS = { good: "✓", warning: "⚠", bad: "✕" };

/** Renders a message of Shoal. What it has in backticks becomes code. */
export function prose(text) {
  return text.split(/`([^`\n]+)`/).map((part, place) => (place % 2 ? html`<code>${part}</code>` : part));
}

export function logLine({ at, who, what }) {
  return `${at.toFixed(3).padStart(10)} s  ${who.padEnd(9)} ${what}`;
}

/** Renders a list keyed by name, so that elements keep the focus when others are added or removed. */
export function byName(items, view) {
  return repeat(items, (item) => item.name, view);
}

/** Renders a command with a Copy button. */
export function command(page, text) {
  const copy = () => navigator.clipboard.writeText(text).then(() => "Copied.", () => "The browser does not permit to copy.").then((text) => page.notify(text));
  return html`<span class="command"><code>${text}</code> <button class="quiet" aria-label="Copy ${text}" @click=${copy}>Copy</button></span>`;
}

/** Returns a listener that sends a command. The second click of a double click would repeat it, or hit the button that has moved up. */
export function sending(page, words) {
  return (event) => event.detail > 1 || page.send(words);
}

/** Renders a button, and the `shoal` command that it runs. */
export function action(page, label, words) {
  if (!page.canAct) return nothing;
  return html`<div class="action"><button @click=${sending(page, words)}>${label}</button>${command(page, page.shoal(words))}</div>`;
}

export function choice(label, options, chosen, choose) {
  return html`<label>${label} <select @change=${(event) => choose(options[event.target.selectedIndex][0])}>
    ${options.map(([value, text]) => html`<option .selected=${value === chosen}>${text}</option>`)}</select></label>`;
}

export function table(heads, rows) {
  return html`<table><thead><tr>${heads.map((head) => html`<th scope="col">${head}</th>`)}</tr></thead>
    <tbody>${rows.map(([first, ...rest]) => html`<tr><th scope="row">${first}</th>${rest.map((cell) => html`<td>${cell}</td>`)}</tr>`)}</tbody></table>`;
}

/** Renders a folded part. `content` is a function, called when it is first opened: it may be long. */
export function folded(title, content) {
  const fill = ({ target }) => target.lastElementChild.hasChildNodes() || render(content(), target.lastElementChild);
  return html`<details @toggle=${fill}><summary>${title}</summary><div></div></details>`;
}

/** Renders a bar of a track. Its text is shown whole or, if it does not fit, only as a tooltip. */
export function wholeBar(look, style, sign, text) {
  return html`<span class="bar whole ${look}" title=${text} style=${style}>${sign ? html`<b>${sign}</b>` : nothing}<span>${text}</span></span>`;
}

/** Packs bars, sorted by `from`, into as few rows as possible. The last row takes those that fit in none. */
export function packed(bars, rowsMax) {
  const rows = [[]];
  for (const bar of bars) {
    const row = rows.find((candidate) => !candidate.length || candidate.at(-1).until <= bar.from);
    if (row || rows.length === rowsMax) (row ?? rows.at(-1)).push(bar);
    else rows.push([bar]);
  }
  return rows;
}
