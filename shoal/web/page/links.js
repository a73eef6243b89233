// Draws the sites above their hosts, and the links between them as a map and as a table.
import { html, nothing, svg } from "./vendor/lit-html.js";
import { duration } from "./latency.js";
import { byName } from "./parts.js";
import { amountsIn, bitRate } from "./series.js";
import { figure } from "./swarm.js";

const MAPPED_MAX = 8, LINKS_MAX = 45; // more sites have no map, and the table has only the troubled and the busiest links
const WIDTH = 420, RADIUS_X = 166, NAME_MAX = 11, LETTER = 9, NOTE_LETTER = 7.8;
const CURRENT_S = 6; // an older sample is no longer the current load

/** Renders the names of the sites, each above the `columns` of its hosts. */
export function siteHeads({ hosts, sites }, columns, isSmall) {
  const runs = [];
  for (const [n, host] of hosts.entries()) {
    if (runs.at(-1)?.name !== host.site) runs.push({ name: host.site, ...sites.find((site) => site.name === host.site), hosts: 0, columns: 0 });
    Object.assign(runs.at(-1), { hosts: runs.at(-1).hosts + 1, columns: runs.at(-1).columns + columns[n] });
  }
  const head = (site) => html`<div class="site ${site.isCutOff ? "cut" : ""}" role="group" aria-label="Site ${site.name}" style="grid-column: span ${site.hosts}">
    <b>${site.name}</b> ${site.isCutOff ? html`<b class="bad">✂ cut off</b>` : site.lacksStore ? html`<b class="bad">✂ no path to etcd</b>` : nothing}
    ${isSmall ? nothing : html`<span class="soft">${residentsOf(site)}</span>`}</div>`;
  return sites.length ? html`<div class="site-heads"><span></span>${runs.map(head)}</div>` : nothing;
}

function residentsOf(site) {
  return [site.hasMachine && "your machine", site.hasStore && "swarm's etcd"].filter(Boolean).join(", ");
}

/** Adds the load of both directions in bit/s, and the drops in a second. They are null if nothing was measured. */
function withLoad(link, sample) {
  const amounts = sample && amountsIn(sample, link.name), length = sample && sample.until - sample.from;
  if (!amounts) return { ...link, loads: [null, null], drops: null };
  const loads = amounts.slice(0, 2).map((bytes) => (8 * bytes) / length);
  return { ...link, loads: link.one < link.other ? loads : loads.reverse(), drops: amounts[2] / length };
}

const roundTrip = ({ there, back }) => duration((there.delay_s ?? 0) + (back.delay_s ?? 0));
const percent = (share) => `${Number((100 * share).toPrecision(3))} %`;

/** Returns one figure of a link, or both if its directions differ. */
function both({ there, back }, field, format, none = "none") {
  const [first, second] = [there, back].map((way) => (way[field] ? format(way[field]) : none));
  return first === second ? first : `→ ${first}, ← ${second}`;
}

function map(page, sites, links) {
  const height = sites.length === 2 ? 90 : sites.length === 3 ? 170 : 290;
  const turn = sites.length === 2 ? -Math.PI / 2 : 0, angles = sites.map((_, n) => turn + (2 * Math.PI * n) / sites.length);
  const lowest = Math.max(...angles.map((angle) => -Math.cos(angle))), widest = Math.max(...angles.map(Math.sin));
  const places = new Map(sites.map((site, n) => [site.name, {
    x: WIDTH / 2 + (RADIUS_X * Math.sin(angles[n])) / widest,
    y: sites.length === 2 ? height / 2 : 34 + ((height - 68) * (1 - Math.cos(angles[n]))) / (1 + lowest),
  }]));
  const ends = (link) => [places.get(link.one), places.get(link.other)];
  const line = (link) => {
    const [a, b] = ends(link), width = link.isCut ? 2.5 : 1.5 + Math.min(6, Math.max(0, 1.5 * Math.log10(Math.max(...link.loads, 1) / 1e4)));
    return svg`<path class="${link.isCut ? "cut" : link.isHit ? "hit" : ""} ${page.plots.subject === link.name ? "chosen" : ""}" d="M${a.x} ${a.y}L${b.x} ${b.y}" stroke-width=${width} @click=${() => page.plot(link.name)}></path>`;
  };
  const label = (link) => {
    const [a, b] = ends(link), part = sites.length % 2 || sites.length === 2 ? 0.5 : 0.38; // opposite lines cross in the middle
    if (sites.length > 5 && !link.isCut) return nothing;
    return svg`<text class="note ${link.isCut ? "bad" : ""}" x=${a.x + part * (b.x - a.x)} y=${a.y + part * (b.y - a.y) + 5}>${link.isCut ? "✂" : roundTrip(link)}</text>`;
  };
  const box = (site) => {
    const { x, y } = places.get(site.name), name = site.name.length > NAME_MAX ? `${site.name.slice(0, NAME_MAX - 1)}…` : site.name;
    const width = Math.max(44, LETTER * name.length + 6), isAbove = y < height / 2 || sites.length === 2;
    const half = (NOTE_LETTER * residentsOf(site).length) / 2, noteX = Math.max(half, Math.min(WIDTH - half, x));
    return svg`<g class=${site.isCutOff ? "cut" : ""}><title>${site.name}</title><rect x=${x - width / 2} y=${y - 13} width=${width} height="26" rx="8"></rect>
      <text class="title" x=${x} y=${y + 5}>${name}</text><text class="note" x=${noteX} y=${isAbove ? y - 19 : y + 29}>${residentsOf(site)}</text></g>`;
  };
  return html`<svg class="map" width=${WIDTH} height=${height} aria-hidden="true">${links.map(line)}${links.map(label)}${sites.map(box)}</svg>`;
}

function loadCell(way, load) {
  if (way.isCut) return html`<td class="bad"><b>✂ cut</b></td>`;
  if (load === null) return html`<td class="soft">not measured</td>`;
  const share = way.bits_per_s ? Math.min(1, load / way.bits_per_s) : 0;
  return html`<td class="load ${way.bits_per_s ? "limited" : ""}" style="--share: ${100 * share}%" title=${way.bits_per_s ? `${Math.round(100 * share)} % of the bandwidth` : nothing}>${bitRate(load)}</td>`;
}

export function linkViews(page, { sites, links: all }) {
  if (!all.length || page.step) return nothing;
  const sample = page.journal.between("load", page.moment - CURRENT_S, Infinity).findLast(({ value }) => value.from <= page.moment && value.until > page.moment - CURRENT_S)?.value;
  const loaded = all.map((link) => withLoad(link, sample)), weight = (link) => (link.isCut || link.isHit ? Infinity : link.loads[0] + link.loads[1]);
  const kept = new Set([...loaded].sort((a, b) => weight(b) - weight(a) || 0).slice(0, LINKS_MAX)), links = loaded.filter((link) => kept.has(link));
  const columns = [
    ["Jitter", "jitter_s", (seconds) => `± ${duration(seconds)}`], ["Bandwidth", "bits_per_s", bitRate, "unlimited"], ["Loss", "loss", percent],
    ["Queue", "queue_bytes", (bytes) => `${figure(bytes)} B`, "default"], ["MTU", "mtu", String, "any"],
  ].filter(([, field]) => all.some((link) => link.there[field] || link.back[field]));
  const row = (link) => html`<tr class=${link.isCut ? "cut" : ""}>
    <th scope="row"><button class="quiet" aria-pressed=${page.plots.subject === link.name} @click=${() => page.plot(link.name)}>${link.one} ↔ ${link.other}</button>
      ${link.isHit && !link.isCut ? html`<b class="warning">⚠ fault</b>` : nothing}</th>
    <td title="One way: ${both(link, "delay_s", duration)}">${roundTrip(link)}</td>${columns.map(([, ...how]) => html`<td>${both(link, ...how)}</td>`)}
    ${loadCell(link.there, link.loads[0])}${loadCell(link.back, link.loads[1])}<td>${link.drops === null ? "" : figure(Math.round(link.drops))}</td></tr>`;
  return html`<div class="links">${sites.length <= MAPPED_MAX ? map(page, sites, loaded) : nothing}
    <div class="figures"><table aria-label="Links"><thead><tr>${["Link", "Round trip", ...columns.map(([head]) => head), "Load →", "Load ←", "Drops/s"].map((head) => html`<th scope="col">${head}</th>`)}</tr></thead>
      <tbody>${byName(links, row)}</tbody></table>
      ${all.length > links.length ? html`<p class="soft">${figure(all.length - links.length)} quieter links are only in the list of the plots.</p>` : nothing}</div></div>`;
}
