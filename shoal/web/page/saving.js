// The buttons that save a plot as SVG, and numbers as CSV.
import { html, nothing } from "./vendor/lit-html.js";
import { csvOf } from "./csv.js";

export function download(name, parts, type = "") {
  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(new Blob(parts, { type })), download: name });
  link.click();
  URL.revokeObjectURL(link.href);
}

/** Renders the buttons. `rows` and `picture` are functions that make the rows of the CSV and the SVG; a table has no picture. */
export function saveButtons(title, rows, picture = null) {
  const name = title.toLowerCase().replace(/[^\p{L}\p{N}]+/gu, "-").slice(0, 80).replace(/^-|-$/g, "");
  const button = (format, type, content) => html`<button class="quiet" aria-label="Save ${format}: ${title}"
    @click=${(event) => event.detail > 1 || download(`${name}.${format.toLowerCase()}`, [content()], type)}>Save ${format}</button>`;
  return html`<span class="save">${picture ? button("SVG", "image/svg+xml", picture) : nothing}${button("CSV", "text/csv", () => csvOf(rows()))}</span>`;
}
