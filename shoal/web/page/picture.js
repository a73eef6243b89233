// Draws a plot as an SVG file that needs nothing of the page: title, legend, axes, faults and notes. It uses no browser APIs.

export const PICTURE_WIDTH = 800; // of the area with the data
const LEFT = 120, RIGHT = 24, LINE = 18, LETTER = 7.6, FAULTS_LISTED = 40, BAR_ROW = 26;
/** The colours of the light theme of page.css, since a saved plot is for paper. */
const PAPER = {
  "--card": "#ffffff", "--ink": "#1b2026", "--soft": "#505963", "--line": "#c5cad0", "--faint": "#eef0f2", "--bad": "#a51d14", "--bad-soft": "#fce0dd",
  "--ok": "#0072b2", "--failed": "#d5381e", "--unknown": "#b26b00", "--lost": "#c4160b", "--second": "#00795a", "--third": "#a2457d", "--fourth": "#6b4fbb", "--focus": "#0b5cad",
};
const BARS = { no: ["--bad-soft", "--bad"], leads: ["--focus", "--card"], follows: ["--faint", "--ink"], unseen: ["--line", "--ink"] };

function escaped(text) {
  return String(text).toWellFormed().replace(/[\p{Cc}\ufffe\uffff]/gu, " ").replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`);
}

/** Returns an element. A value such as "--ok" stands for its colour. */
function element(name, attributes, inside = "") {
  const value = (given) => (typeof given === "number" ? Number(given.toFixed(2)) : escaped(PAPER[given] ?? given));
  return `<${name}${Object.entries(attributes).map(([key, given]) => ` ${key}="${value(given)}"`).join("")}>${inside}</${name}>`;
}

const text = (x, y, words, others = {}) => element("text", { x, y, ...others }, escaped(words));

export function widthOfText(words) {
  return LETTER * words.length;
}

/** Breaks a text into lines that fit a width. */
function wrapped(words, width) {
  return words.match(new RegExp(`\\S.{0,${Math.floor(width / LETTER)}}(?=\\s|$)|\\S{1,${Math.floor(width / LETTER)}}`, "gs")) ?? [];
}

export function lineShape(path, { color, dashes }) {
  return element("path", { d: path, fill: "none", stroke: color, "stroke-width": 2, "stroke-dasharray": dashes ?? "none" });
}

/** Returns one mark of latency.js at each of the places, [x, y]. */
export function markShapes({ path, isFilled, lineWidth = 1.3 }, color, places) {
  const paint = isFilled ? { fill: color } : { fill: "none", stroke: color, "stroke-width": lineWidth };
  return element("g", paint, places.map(([x, y]) => element("path", { d: path, transform: `translate(${x} ${y})` })).join(""));
}

export function labelShape({ x, y, text: words, color }) {
  return text(x, y, words, { fill: color, "text-anchor": "middle", "font-weight": "bold" });
}

/** Returns the rows of a legend, and their height. A key is {label, line} or {label, mark, color}. */
function legendOf(keys, left, top) {
  let x = left, y = top;
  const shapes = keys.map(({ label, line, mark, color }) => {
    const width = 48 + widthOfText(label);
    if (x > left && x + width > left + PICTURE_WIDTH) [x, y] = [left, y + LINE];
    const sign = line ? lineShape(`M${x} ${y - 4}h24`, line) : markShapes(mark, color, [[x + 16, y - 4]]);
    x += width;
    return sign + text(x - width + 30, y, label);
  });
  return [shapes.join(""), keys.length ? y - top + LINE : 0];
}

function bandsOf(axis, faults, height) {
  let free = -Infinity; // from where the next number has room
  return faults.map(({ from, until, number }) => {
    const x = PICTURE_WIDTH * axis.part(from), width = Math.max(1, PICTURE_WIDTH * axis.part(until) - x), at = Math.max(x, free);
    const band = element("rect", { x, y: 0, width, height, fill: "#e69f00", "fill-opacity": 0.15, stroke: "--unknown", "stroke-dasharray": "3 3", "stroke-width": 0.7 });
    if (at > x + width) return band;
    free = at + widthOfText(`${number} `);
    return band + text(at, -5, number, { fill: "--unknown", "font-weight": "bold" });
  }).join("");
}

/** Returns a whole SVG file. `shapes` fill an area of PICTURE_WIDTH by `height`, and `ticks` are [y, label] on its left. */
export function pictureOf({ title, axis, height, ticks, quantity, keys, shapes, notes }) {
  const left = Math.max(LEFT, ...ticks.map(([, label]) => widthOfText(label) + 40)), width = left + PICTURE_WIDTH + RIGHT;
  const faults = axis.faults.filter((fault) => fault.until >= axis.begin && fault.from <= axis.end), more = faults.length - FAULTS_LISTED;
  const titles = wrapped(title, 0.8 * PICTURE_WIDTH), [legend, legendHeight] = legendOf(keys, left, 28 + 20 * titles.length), top = 36 + 20 * titles.length + legendHeight;
  const below = [
    ...faults.slice(0, FAULTS_LISTED).map((fault) => `Fault ${fault.number}, ${axis.text(fault.from)} to ${axis.text(fault.until)}: ${fault.text}`),
    ...(more > 0 ? [`and ${more} more faults`] : []),
    ...notes,
  ].flatMap((note) => wrapped(note, PICTURE_WIDTH));
  const area = [
    bandsOf(axis, faults, height),
    ...ticks.map(([y, label]) => element("path", { d: `M-4 ${y.toFixed(1)}H${PICTURE_WIDTH}`, stroke: "--line", "stroke-width": 0.6 }) + text(-8, y + 4, label, { "text-anchor": "end" })),
    ...axis.marks.map(({ part, text: label }) => element("path", { d: `M${(PICTURE_WIDTH * part).toFixed(1)} ${height}v5`, stroke: "--soft" }) + text(PICTURE_WIDTH * part, height + 19, label, { "text-anchor": "middle" })),
    element("path", { d: `M0 0V${height}H${PICTURE_WIDTH}`, fill: "none", stroke: "--soft" }),
    shapes,
    text(0, 0, quantity, { transform: `translate(${20 - left} ${height / 2}) rotate(-90)`, "text-anchor": "middle" }),
    text(PICTURE_WIDTH / 2, height + 38, axis.clock ? "Time of day" : "Time (s)", { "text-anchor": "middle" }),
    ...below.map((line, n) => text(0, height + 62 + LINE * n, line, { fill: "--soft" })),
  ];
  const whole = top + height + 56 + LINE * below.length;
  const inside = [
    element("title", {}, escaped(title)),
    element("rect", { width, height: whole, fill: "--card" }),
    ...titles.map((line, n) => text(left, 24 + 20 * n, line, { "font-size": 16, "font-weight": "bold" })),
    legend,
    element("g", { transform: `translate(${left} ${top})` }, area.join("\n")),
  ];
  const frame = { xmlns: "http://www.w3.org/2000/svg", width, height: whole, viewBox: `0 0 ${width} ${whole}`, "font-family": "sans-serif", "font-size": 13, fill: "--ink" };
  return `<?xml version="1.0" encoding="UTF-8"?>\n${element("svg", frame, inside.join("\n"))}\n`;
}

/** Returns an SVG file with a row of bars for each lane, [name, bars]. A bar is {from, until, look, text}. */
export function lanesPicture({ title, axis, lanes, notes }) {
  const bar = (y) => ({ from, until, look, text: words }) => {
    const x = PICTURE_WIDTH * axis.part(from), width = Math.max(1, PICTURE_WIDTH * axis.part(until) - x), [fill, ink] = BARS[look];
    const box = element("rect", { x, y: y - 10, width, height: 20, fill, stroke: "--soft", "stroke-width": 0.5 }, element("title", {}, escaped(words)));
    return box + (widthOfText(words) + 8 < width ? text(x + 4, y + 4, words, { fill: ink }) : "");
  };
  const middle = (n) => BAR_ROW * (n + 0.5), square = { path: "M-6-6h12v12h-12z", isFilled: true };
  const keys = [["leads", "leads"], ["follows", "works"], ["no", "fails"], ["unseen", "slow, or not shown"]]
    .filter(([look]) => lanes.some(([, bars]) => bars.some((one) => one.look === look))).map(([look, label]) => ({ label, mark: square, color: BARS[look][0] }));
  const shapes = lanes.map(([, bars], n) => bars.map(bar(middle(n))).join("")).join("\n");
  return pictureOf({ title, axis, notes, keys, shapes, height: BAR_ROW * lanes.length, ticks: lanes.map(([name], n) => [middle(n), name]), quantity: "" });
}
