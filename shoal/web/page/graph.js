// Draws a call graph in columns: each service stands to the right of its callers.
import { html, nothing, svg } from "./vendor/lit-html.js";

const BOX_HEIGHT = 48, ROW = 72, GAP = 130, MARGIN = 6, LETTER = 9.4, LETTERS_MAX = 32, ARROW = 11;

/** Returns the column of each node. A link that closes a cycle leads to the left. */
function columnsOf(nodes, links) {
  const order = [], seen = new Set(), callees = (name) => links.filter((link) => link.caller === name).map((link) => link.callee);
  const visit = (name) => {
    if (seen.has(name)) return;
    seen.add(name);
    callees(name).forEach(visit);
    order.unshift(name);
  };
  const names = nodes.map((node) => node.name), roots = names.filter((name) => !links.some((link) => link.callee === name));
  [...roots, ...names].forEach(visit);
  const columns = new Map(order.map((name) => [name, 0]));
  for (const [place, name] of order.entries()) {
    for (const callee of callees(name)) if (order.indexOf(callee) > place) columns.set(callee, Math.max(columns.get(callee), columns.get(name) + 1));
  }
  for (const root of roots) if (callees(root).length) columns.set(root, Math.min(...callees(root).map((callee) => columns.get(callee))) - 1);
  return columns;
}

/** Places the nodes and routes the links. A long link has a slot in each column that it crosses, so no box covers it. */
function layOut(nodes, links) {
  const columnOf = columnsOf(nodes, links), columns = [];
  const newSlot = (column, node) => {
    (columns[column] ??= []).push({ node, column, left: [], right: [] });
    return columns[column].at(-1);
  };
  const boxes = new Map(nodes.map((node) => [node.name, newSlot(columnOf.get(node.name), node)]));
  const routes = links.map((link) => {
    const [first, last] = [boxes.get(link.caller), boxes.get(link.callee)].sort((a, b) => a.column - b.column), hops = [];
    for (let from = first; from !== last; from = hops.at(-1).to) {
      const hop = { from, to: from.column + 1 === last.column ? last : newSlot(from.column + 1) };
      for (const list of [hops, from.right, hop.to.left]) list.push(hop);
    }
    return { link, hops, isBackward: first.node.name !== link.caller };
  });
  const height = ROW * Math.max(...columns.map((slots) => slots.length));
  const rank = ({ left, right }) => (left.length ? left.reduce((sum, hop) => sum + hop.from.y, 0) / left.length : height + Number(!right.length));
  let x = MARGIN;
  for (const slots of columns) {
    const letters = Math.max(7, ...slots.flatMap(({ node }) => (node ? [node.name.length, node.note.length] : [])));
    const width = 20 + LETTER * Math.min(LETTERS_MAX, letters);
    slots.sort((a, b) => rank(a) - rank(b)).forEach((slot, row) => Object.assign(slot, { x, width, y: (height * (row + 0.5)) / slots.length }));
    x += width + GAP;
  }
  for (const { y, left, right } of columns.flat()) {
    const spread = (place, hops) => y + BOX_HEIGHT * ((place + 0.5) / hops.length - 0.5);
    left.sort((a, b) => a.from.y - b.from.y).forEach((hop, place) => (hop.endY = spread(place, left)));
    right.sort((a, b) => a.to.y - b.to.y).forEach((hop, place) => (hop.startY = spread(place, right)));
  }
  return { boxes: [...boxes.values()], routes, width: x - GAP + MARGIN, height };
}

function arrow({ link, hops, isBackward }) {
  const curve = ({ from, to, startY, endY }) => `${from.x + from.width} ${startY}h${ARROW}C${to.x - GAP / 2} ${startY} ${to.x - GAP / 2} ${endY} ${to.x - ARROW} ${endY}h${ARROW - 2}`;
  const [first] = hops, last = hops.at(-1);
  const tip = isBackward ? `M${first.to.x - GAP} ${first.startY}l${ARROW} -6v12z` : `M${last.to.x} ${last.endY}l${-ARROW} -6v12z`;
  return svg`<g class="link ${link.look}" role="img" aria-label="${link.caller} calls ${link.callee}: ${link.note}"><title>${link.caller} → ${link.callee}: ${link.note}</title>
    <path class="line" d="M${hops.map(curve).join("L")}"></path><path d=${tip}></path></g>`;
}

/** Renders a link's note at the end where fewer links meet, on the side away from those links, or from its own curve. */
function label({ link, hops: [{ from, to, startY, endY }] }) {
  const [x, y, otherY, middle, anchor] = from.right.length <= to.left.length
    ? [to.x - GAP + ARROW, startY, endY, from.y, "start"] : [to.x - ARROW - 2, endY, startY, to.y, "end"];
  const isBelow = y === middle ? otherY < y : y > middle;
  return svg`<text class="note ${link.look}" aria-hidden="true" text-anchor=${anchor} x=${x} y=${isBelow ? y + 17 : y - 7}>${shortened(link.note, 16)}</text>`;
}

function box({ node, x, y, width }) {
  return svg`<g class="service ${node.look}" role="img" aria-label="${node.name}: ${node.note}"><title>${node.name}: ${node.note}</title>
    <rect x=${x} y=${y - BOX_HEIGHT / 2} width=${width} height=${BOX_HEIGHT} rx="8"></rect>
    <text class="title" x=${x + width / 2} y=${node.note ? y - 4 : y + 5}>${shortened(node.name)}</text><text x=${x + width / 2} y=${y + 15}>${shortened(node.note)}</text></g>`;
}

function shortened(text, letters = LETTERS_MAX) {
  return text.length > letters ? `${text.slice(0, letters - 1)}…` : text;
}

/** Renders nodes, {name, note, look}, and the links between them, {caller, callee, note, look}. */
export function callGraph(nodes, links) {
  if (!nodes.length) return nothing;
  const { boxes, routes, width, height } = layOut(nodes, links.filter((link) => link.caller !== link.callee));
  return html`<div class="graph" role="group" aria-label="Call graph" tabindex="0"><svg width=${width} height=${height}>${routes.map(arrow)}${routes.map(label)}${boxes.map(box)}</svg></div>
    ${links.filter((link) => link.caller === link.callee).map((link) => html`<p class=${link.look}>${link.caller} calls itself: ${link.note}</p>`)}`;
}
