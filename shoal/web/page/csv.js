// Writes tidy CSV, as ../../report/tables/cells.py does. It uses no browser APIs.

function cell(value) {
  if (typeof value === "number") return Number.isFinite(value) ? String(Number(value.toFixed(6))) : "";
  // Spreadsheets that guess the encoding would garble the arrows.
  const plain = String(value ?? "").replaceAll("↔", "<->").replaceAll("→", "->").replace(/[\s\p{Cc}]+/gu, " ").trim();
  const text = /^[=+\-@']/.test(plain) ? `'${plain}` : plain; // else a spreadsheet would run it as a formula
  return /[",;]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** Returns rows as CSV. Each is an object with the same keys, which name the columns. */
export function csvOf(rows) {
  const heads = Object.keys(rows[0] ?? {});
  return [heads, ...rows.map((row) => heads.map((head) => row[head]))].map((cells) => `${cells.map(cell).join(",")}\n`).join("");
}
